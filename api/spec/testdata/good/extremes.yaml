# The outermost values that are allowed.
director: {interface: abcdefghijklmno, reconcile_interval: 100ms, vip_lifetime: 1h, socket: ""}
vips: [192.0.2.10/31, 192.0.2.11/31, 2001:db8::/127]
services:
  - name: abcdefghijklmnopqrstuvwxyzabcdefghijklmnopqrstuvwxyz1234567890.
    address: 192.0.2.10
    port: 65535
    persistence: {timeout: 1s, netmask: 1}
    real_servers: [{address: 10.0.0.11, weight: 65535, upper_threshold: 2147483647, lower_threshold: 2147483647}]
  - {address: "2001:db8::", port: 1, persistence: {netmask: 128}, real_servers: []}
  - {fwmark: 4294967295, family: ipv6, real_servers: []}
