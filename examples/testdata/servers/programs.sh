#!/bin/bash
# Debian's servers and clients, for the pools of docs/recipes.md. Usage: programs.sh FUNCTION [POOL [ADDRESS]]
export PGPASSWORD=secret PGCONNECT_TIMEOUT=10 REDISCLI_AUTH=CHANGE-ME
SSH="ssh -F none -i id -o BatchMode=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null"

overlay() { mkdir -p "/run/upper$2" "/run/work$2" "$2"; mount -t overlay -o "lowerdir=$1,upperdir=/run/upper$2,workdir=/run/work$2" none "$2"; }

# prepare gives a host its own copy of the system's files, with the settings of the recipes.
prepare() {
  set -e
  for dir in /etc /var/lib /var/log /var/spool; do overlay $dir $dir; done
  overlay "$SSH_ROOT" /run/ssh-root
  mkdir -p /run/{dev/shm,ssh-root/run/sshd,ssh-root/root/.ssh} /etc/ssh/sshd_config.d
  cp -a /dev/{null,zero,random,urandom,fd,stdout,stderr} /run/dev; chmod 1777 /run/dev/shm
  mount --bind /run/dev /dev; mount --bind /run/dev /run/ssh-root/dev
  install -d -o mysql /run/mysqld; install -d -o openldap /run/slapd; install -d -o postgres /run/postgresql
  rm -f /etc/resolv.conf; echo 'nameserver 127.0.0.9' >/etc/resolv.conf
  echo "127.0.0.1 localhost $(hostname)" >/etc/hosts
  postconf -X inet_interfaces
  . ./settings.sh
  cp /etc/ssh/sshd_config.d/drover.conf /run/ssh-root/etc/ssh/sshd_config.d; cp id.pub /run/ssh-root/root/.ssh/authorized_keys
  printf '%s\n' 'local stratum 5' ratelimit >/etc/chrony/conf.d/lab.conf # there is no uplink
  rm -f /etc/unbound/unbound.conf.d/root-auto-trust-anchor-file.conf
  postconf smtpd_junk_command_limit=10000 # sessions send NOOP
  useradd -m -d /run/guest guest; echo guest:secret | chpasswd
  echo "CREATE USER IF NOT EXISTS guest, 'check'@'10.0.0.%';" >/run/init.sql
  echo "listen=$(ip -4 -br address show eth0 | grep -o '10[.0-9]*')" >>/etc/kamailio/kamailio-local.cfg
  printf '%s\n' 'NFSV4 { Graceless = true; }' 'MEM { Inode_Size = 4096; }' \
    'EXPORT { Export_Id = 1; Path = /files; Pseudo = /files; Access_Type = RW; Squash = none; FSAL { Name = MEM; } }' >>/etc/ganesha/ganesha.conf
  install -d -m 777 /run/files /run/samba /run/ganesha; printf '%s\n' '[files]' 'path = /run/files' 'guest ok = yes' 'read only = no' >>/etc/samba/smb.conf
  printf '%s\n' '{' 'skip_install_trust' 'auto_https disable_redirects' '}' 'https://site {' 'bind 10.0.0.100' 'tls internal' 'respond ok' '}' >/run/Caddyfile
}

account() { cd /; runuser -u postgres -- psql -c "ALTER USER postgres PASSWORD 'secret'"; }

# slow_start makes PostgreSQL stay in recovery after its next start, and Redis load its data for minutes.
slow_start() {
  set -e
  for dir in /var/lib/postgresql/*/main; do runuser -u postgres -- touch "$dir/standby.signal"; done
  echo 'hot_standby = off' | tee -a /etc/postgresql/*/main/postgresql.conf
  seq 20000 | sed 's/.*/SET key& value/' | redis-cli >/dev/null; redis-cli save
  printf '%s\n' 'key-load-delay 10000' 'loading-process-events-interval-bytes 1024' >>/etc/redis/redis.conf
}

normal_start() { rm /var/lib/postgresql/*/main/standby.signal /var/lib/redis/dump.rdb; }

serve() {
  case $1 in
  dns) exec unbound -dp ;;
  smtp) postfix check; exec /usr/lib/postfix/sbin/master -d ;;
  imap) exec dovecot -F ;;
  ldap) exec slapd -d 0 -u openldap -g openldap -F /etc/ldap/slapd.d ;;
  ssh) exec chroot /run/ssh-root /usr/sbin/sshd -D ;;
  mysql) exec mariadbd --user=mysql --init-file=/run/init.sql ;;
  postgresql) cd /; exec setpriv --reuid postgres --regid postgres --init-groups /usr/lib/postgresql/*/bin/postgres -D /etc/postgresql/*/main ;;
  redis) exec redis-server /etc/redis/redis.conf --daemonize no --logfile '' ;;
  syslog) exec rsyslogd -n ;;
  ntp) exec chronyd -nx ;;
  radius) exec freeradius -f -l stdout ;;
  sip) until ip address show lo | grep -q 10.0.0.100; do sleep 0.2; done; exec kamailio -DD -E -n 1 -N 1 -m 16 -Y /run ;;
  store) mkdir /run/store; exec "$WEED" -logtostderr server -filer -dir=/run/store -ip=10.0.0.2 -master.volumeSizeLimitMB=16 -master.telemetry=false ;;
  s3) AWS_ACCESS_KEY_ID=guest AWS_SECRET_ACCESS_KEY=secret exec "$WEED" -logtostderr s3 -filer=10.0.0.2:8888 -ip.bind=0.0.0.0 -localSocket=/run/s3.sock ;;
  nfs) exec ganesha.nfsd -F -L STDOUT -p /run/ganesha/pid ;;
  smb) exec smbd -F --no-process-group --debug-stdout ;;
  ftp) mkdir /run/empty
    printf '%s\n' listen=YES ftp_username=daemon max_clients=1 secure_chroot_dir=/run/empty seccomp_sandbox=NO >/run/vsftpd.conf
    exec vsftpd /run/vsftpd.conf ;;
  pgbouncer) # it rejects the check, which does not use TLS
    install -o postgres /etc/ssl/private/ssl-cert-snakeoil.key /run/pgbouncer.key
    printf '%s\n' '[databases]' '* =' '[pgbouncer]' 'listen_addr = *' 'unix_socket_dir =' 'client_tls_sslmode = require' \
      'client_tls_key_file = /run/pgbouncer.key' 'client_tls_cert_file = /etc/ssl/certs/ssl-cert-snakeoil.pem' >/run/pgbouncer.ini
    exec pgbouncer -u postgres /run/pgbouncer.ini ;;
  http3) until ip address show lo | grep -q 10.0.0.100; do sleep 0.2; done; HOME=/run exec caddy run --adapter caddyfile --config /run/Caddyfile ;;
  esac
}

# logged prints what a server has sent to syslog.
logged() {
  local -A tags=([dns]=unbound [smtp]=postfix [imap]=dovecot [ldap]=slapd [ssh]=sshd [syslog]=rsyslogd [ntp]=chronyd)
  grep -ash " ${tags[$1]:-$1}" /var/log/syslog /var/log/auth.log
}

s3() {
  env -u AWS_CA_BUNDLE no_proxy='*' rclone --config /dev/null --s3-provider SeaweedFS --s3-endpoint "http://$1:8333" \
    --s3-access-key-id guest --s3-secret-access-key secret "${@:2}"
}

# request uses a service once.
request() {
  case $1 in
  dns) dig +short "@$2" localhost | grep -x 127.0.0.1 && dig +short +tcp "@$2" localhost | grep -x 127.0.0.1 ;;
  smtp) curl -sS --noproxy '*' -X NOOP "smtp://$2" ;;
  imap) curl -sSk --noproxy '*' --ssl-reqd -u guest:secret -X NOOP "imap://$2" ;;
  ldap) ldapwhoami -xH "ldap://$2" ;;
  ssh) $SSH "$2" true ;;
  mysql) mariadb -h "$2" -u guest -e 'SELECT 1' ;;
  postgresql) psql -h "$2" -U postgres -c 'SELECT 1' ;;
  redis) redis-cli -h "$2" set key value | grep -x OK ;;
  syslog) for transport in udp tcp; do
      logger --$transport -n "$2" -P 514 "$transport-$$." || return
      until grep -qF "$transport-$$." "/proc/$(<s1.pid)/root/var/log/syslog" "/proc/$(<s2.pid)/root/var/log/syslog"; do sleep 0.2; done
    done ;;
  ntp) chronyd -Q -u root "server $2 iburst maxsamples 1" ;;
  radius) for port in 1812 1813; do echo 'Message-Authenticator = 0x00' | radclient "$2:$port" status CHANGE-ME || return; done ;;
  sip) for transport in udp tcp; do sipsak -vv -E $transport -H 10.0.0.2 -m 0 -s "sip:$2" | grep '^SIP/2.0 ' || return; done ;;
  s3) s3 "$2" mkdir :s3:files && echo "text $$" | s3 "$2" rcat ":s3:files/$$" && s3 "$2" cat ":s3:files/$$" | grep -x "text $$" ;;
  nfs) nfs-cp id.pub "nfs://$2/files/$$?version=4" && nfs-cat "nfs://$2/files/$$?version=4" | cmp - id.pub ;;
  smb) smbclient -N "//$2/files" -c "put id.pub $$; get $$ -" | grep -F "$(<id.pub)" ;;
  http3) ;; # Debian's curl lacks HTTP/3, so only the check uses it
  *) echo "no client for $1"; return 1 ;;
  esac
}

repeat() { while echo "$1"; do sleep 1; done; }
noops() { python3 -Sc "import time, $1"$'\nwhile True: c.noop(); time.sleep(1)'; }

# session keeps one TCP connection busy.
session() {
  case $1 in
  dns) repeat localhost | dig +tcp +keepopen "@$2" -f - ;;
  smtp) noops "smtplib; c = smtplib.SMTP('$2', local_hostname='client')" ;;
  imap) noops "imaplib; c = imaplib.IMAP4('$2'); c.starttls(); c.login('guest', 'secret')" ;;
  ldap) repeat top | ldapsearch -xH "ldap://$2" -b '' -s base -f - '(objectClass=%s)' ;;
  ssh) repeat text | $SSH "$2" cat ;;
  mysql) repeat 'SELECT 1;' | mariadb -h "$2" -u guest ;;
  postgresql) repeat 'SELECT 1;' | psql -h "$2" -U postgres ;;
  redis) redis-cli -h "$2" -r -1 -i 1 ping ;;
  s3) python3 -Sc "import http.client, time; c = http.client.HTTPConnection('$2', 8333)"$'\nwhile True: c.request("GET", "/"); c.getresponse().read(); time.sleep(1)' ;;
  nfs) while printf '\x80\0\0\x28drov\0\0\0\0\0\0\0\2\0\1\x86\xa3\0\0\0\4' && head -c 20 /dev/zero; do sleep 1; done | socat - "TCP:$2:2049" ;;
  smb) repeat ls | smbclient -N "//$2/files" ;;
  sip) repeat $'\r\n\r' | socat -u - "TCP:$2:5060" ;;
  syslog) repeat text | logger --tcp -n "$2" -P 514 ;;
  esac
}

"$@"
