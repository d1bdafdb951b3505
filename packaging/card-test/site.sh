# The site of run.sh, and its traffic. All hosts are on one bridge; those in the guest have the card under test.
#
#   outside:  client .2, with high addresses too; real servers web1 .31 and web2 .32, without agents
#   guest:    directors d1 .5 and d2 .6; distributor l1 .11; server s1 .21, for direct return and the tunnel

WEB4=10.0.0.100 WEB6=fd00::100 TLS4=10.0.0.101 TLS6=fd00::101 TUNNEL=10.0.0.102
# With LRO, the kernel can mistake a byte of the client's address for the length of the TCP header, and drops it if that is below 0x50.
LOW4=10.0.0.2 LOW6=fd00::2 HIGH4=192.0.2.2 HIGH6=2001:db8:ff00::2
SIZE=4000000

# nginx_file DIR: print a configuration that serves site/file and site/health, and stores uploads in DIR/stored
nginx_file() {
  echo "user root; pid $1/nginx.pid; error_log $1/nginx.log; events {}
    http { access_log off; client_max_body_size 0; client_body_timeout 10m; client_body_temp_path $1/body; server {
      listen 80; listen [::]:80; listen 443 ssl; listen [::]:443 ssl; ssl_certificate site.pem; ssl_certificate_key site.key;
      root .; location /stored { root $1; dav_methods PUT; } } }"
}

# The lease and the timeouts are long, because emulation stalls. The VIPs outlast the lease, so that only the fence stops their packets.
write_site() {
  local voters='voters: [{name: d1, address: 10.0.0.5}, {name: d2, address: 10.0.0.6}, {name: s1, address: 10.0.0.21, director: false}]'
  local times='interval: 5s, timeout: 5s' host
  local page="checks: {type: http, uri: /health, body: 'end of page', $times}" port="checks: {type: tcp, $times}"
  mkdir -p site/bin
  cp "$B"/drover{,-director,-realserver,-distributor} site/bin/
  cp "$IMAGE"/firewalls/* site/
  sed -n '/^    table inet rates/,/^    }/p' "$here/../../docs/clients.md" >site/rates.nft
  head -c $SIZE /dev/urandom >site/file
  printf '%60000s\n' 'end of page' >site/health # many segments, which cards merge
  (umask 077 && head -c 32 /dev/urandom | base64 >site/cluster.key)
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=site -keyout site/site.key -out site/site.pem 2>/dev/null
  nginx_file /tmp >site/s1.conf
  for host in d1 d2; do
    cat >site/$host-director.yaml <<END
director: {interface: eth0, vip_lifetime: 1h, shortcut: false}
cluster: {key_file: cluster.key, lease: 10s, $voters}
vips: [$WEB4, "$WEB6", $TLS4, "$TLS6", $TUNNEL]
services:
  - {name: web4, address: $WEB4, port: 80, real_servers: [10.0.0.31, 10.0.0.32], $page}
  - {name: web6, address: "$WEB6", port: 80, real_servers: ["fd00::31", "fd00::32"], $page}
  - {name: tls4, address: $TLS4, port: 443, pool: distributors, $port}
  - {name: tls6, address: "$TLS6", port: 443, pool: distributors, $port}
  - {name: tunnel, address: $TUNNEL, port: 80, pool: web, forwarding: tunnel, $port}
END
  done
  echo "{pool: web, cluster: {key_file: cluster.key, address: 10.0.0.21, lease: 10s, $voters}}" >site/s1-realserver.yaml
  echo '{pool: distributors, cluster: {key_file: cluster.key, join: [10.0.0.5, 10.0.0.6]}}' >site/l1-realserver.yaml
  cat >site/l1-distributor.yaml <<END
listeners: [{address: 0.0.0.0, port: 443, protocol: tls}, {address: "::", port: 443, protocol: tls}]
pools:
  - {name: direct4, return: direct, port: 443, real_servers: [10.0.0.21]}
  - {name: direct6, return: direct, port: 443, real_servers: ["fd00::21"]}
routes: [{server_name: $(name_of $TLS4), pool: direct4}, {server_name: $(name_of $TLS6), pool: direct6}]
END
}

start_outside() {
  local host
  mount -t tmpfs tmpfs /run
  ip link add lan up type bridge mcast_snooping 0
  outside client 2
  ip -n client address add $HIGH4/32 dev eth0
  ip -n client address add $HIGH6/128 dev eth0 nodad
  for host in web1:31 web2:32; do
    outside "${host%:*}" "${host#*:}"
    host=${host%:*}
    ip netns exec "$host" sysctl -qw net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2
    change_vips "$host" add
    nginx_file "$RIG" | sed "s/nginx\.pid/$host.pid/" >"site/$host.conf"
    ip netns exec "$host" nginx -p "$RIG/site" -c "$host.conf" -e "$RIG/nginx.log"
  done
}

# change_vips HOST add|delete
change_vips() { printf "address $2 %s dev lo\n" $WEB4/32 $WEB6/128 | ip -n "$1" -batch -; }

start_guest() {
  on s1 'nginx -p /site -c s1.conf'
  start d1 director --data-dir /run/data
  start d2 director --data-dir /run/data
  start s1 realserver
  start l1 realserver
  start l1 distributor
  activate d1
  await 180 serves d1 Route 6
}

# serves DIRECTOR METHOD N: succeed if exactly N real servers with that forwarding method have a weight
serves() { shows "$1" "drover list | grep -cE '$2 +[1-9]'" "^$3\$"; }

has_vips() { shows "$1" 'ip -o address show eth0 | grep -cE "[.:]10[012]/"' '^5$'; }
promote() { has_vips "$1" || { on "$1" "drover promote $1" && has_vips "$1"; }; }
activate() { await 300 promote "$1"; }

name_of() { echo "vip-${1//[.:]/-}"; }

# request CLIENT VIP PATH [ARGUMENT...]: a transfer that stalls needs 160 s or more, and a sound one a few
request() {
  local scheme=http
  [[ $2 != "$TLS4" && $2 != "$TLS6" ]] || scheme=https
  ip netns exec client curl -fksS --noproxy '*' --max-time 45 --interface "$1" --resolve "$(name_of "$2"):80:$2" \
    --resolve "$(name_of "$2"):443:$2" -H Expect: "$scheme://$(name_of "$2")/$3" "${@:4}"
}

download() { request "$1" "$2" file | cmp - site/file; }

upload() {
  request "$1" "$2" stored -T site/file
  case $2 in
  "$WEB4" | "$WEB6") cmp stored site/file && rm stored ;;
  *) on s1 'cmp /tmp/stored file; rm /tmp/stored' ;;
  esac
}

# begin_upload CLIENT VIP: upload the file. The connection then waits for resume_upload, which sends it again, and for end_upload.
begin_upload() {
  rm -rf resume body/* stored
  { cat site/file; until [ -e resume ]; do sleep 0.1; done; cat site/file; } | request "$1" "$2" stored -T - --max-time 600 &
  uploader=$!
  await 60 has_received $((SIZE * 9 / 10)) # nginx buffers the rest
}
has_received() { [ -n "$(find body -type f -size +"$1"c)" ]; }
resume_upload() { touch resume; }
end_upload() {
  await 60 test -e stored
  wait "$uploader"
  cat site/file site/file | cmp - stored
}

# each_path VIP4 VIP6 COMMAND...: append each client and the VIP of its family to a command
each_path() {
  local path
  for path in "$LOW4 $1" "$HIGH4 $1" "$LOW6 $2" "$HIGH6 $2"; do
    echo "   ${*:3} from ${path/ / to }"
    # shellcheck disable=SC2086
    "${@:3}" $path
  done
}
