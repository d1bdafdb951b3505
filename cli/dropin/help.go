package dropin

// usageText explains the options.
const usageText = `Usage: PROGRAM COMMAND [OPTION...]

Examples:
  PROGRAM -Ln
  PROGRAM -A -t 192.0.2.10:80 -s rr
  PROGRAM -a -t 192.0.2.10:80 -r 10.0.0.11 -g

Commands (the first option must be one of these):
  -A, --add-service SERVICE      add a virtual service
  -E, --edit-service SERVICE     replace all options of a service
  -D, --delete-service SERVICE   delete a service with its real servers
  -a, --add-server SERVICE -r    add a real server to a service
  -e, --edit-server SERVICE -r   replace all options of a real server
  -d, --delete-server SERVICE -r delete a real server from a service
  -C, --clear                    delete all services
  -L, -l, --list [SERVICE]       list the services with their real servers
  -Z, --zero [SERVICE]           reset the counters of one service, or of all
  -S, --save                     print the table in the format of --restore
  -R, --restore                  read commands from standard input, one per line
      --set TCP FIN UDP          set the timeouts of idle connections in seconds;
                                 0 keeps the current value
      --start-daemon STATE       start synchronising connections: master or backup
      --stop-daemon STATE        stop synchronising them
  -h, --help                     show this help
  -v, --version                  print the version

SERVICE is one of:
  -t, --tcp-service HOST[:PORT]  IPv6: [ADDRESS]:PORT
  -u, --udp-service HOST[:PORT]
      --sctp-service HOST[:PORT]
  -f, --fwmark-service MARK      firewall mark, 1 to 4294967295
  -6, --ipv6                     after -f: match IPv6 packets

Options of services:
  -s, --scheduler NAME           rr, wrr, lc, wlc (default), lblc, lblcr, dh, sh,
                                 sed, nq, fo, ovf, mh
  -b, --sched-flags FLAG,...     sh-fallback, sh-port, mh-fallback, mh-port,
                                 flag-1, flag-2, flag-3
  -p, --persistent [SECONDS]     keep clients on the same server (default: 360)
  -M, --netmask MASK             with -p: treat the clients of one network as one;
                                 IPv6: prefix length
      --pe NAME                  persistence engine: sip
  -o, --ops                      schedule each packet separately (UDP)

Options of real servers:
  -r, --real-server HOST[:PORT]  address of the real server
  -g, --gatewaying               direct routing (default)
  -i, --ipip                     tunnelling
  -m, --masquerading             network address translation
  -w, --weight N                 0 to 2147483647 (default: 1)
  -x, --u-threshold N            no new connections at N or more; 0: no limit
  -y, --l-threshold N            after -x was reached: new connections again below N
      --tun-type TYPE            with -i: ipip (default), gue, gre
      --tun-port PORT            UDP port of a gue tunnel
      --tun-nocsum, --tun-csum   without or with a checksum (gue, gre)
      --tun-remcsum              remote checksum (gue)

Options of --list:
  -n, --numeric                  numeric addresses and ports; also with --save
  -c, --connection               connections; with --persistent-conn also the data
                                 of persistence engines
      --timeout                  timeouts of idle connections
      --daemon                   synchronisation daemons
      --stats                    counters
      --rate                     rates per second
      --thresholds               connection limits
      --persistent-conn          persistent connections
      --tun-info                 tunnel types
      --exact                    exact numbers instead of K, M and G
      --nosort                   the kernel's order
      --sort                     ignored: the list is sorted by default

Options of --start-daemon:
      --mcast-interface NAME     interface for the multicast (default: eth0)
      --syncid N                 0 to 255 (default: 0)
      --sync-maxlen BYTES        maximum message size, 1 to 65507
      --mcast-group ADDRESS      multicast group (default: 224.0.0.81)
      --mcast-port PORT          UDP port (default: 8848)
      --mcast-ttl N              1 to 255 (default: 1)
`
