# want: 5:43: services[0]: pool: "a b" must be 1 to 63 of a-z, 0-9 and -, not beginning or ending with -
vips: [192.0.2.10]
director: {interface: eth0}
services:
  - {address: 192.0.2.10, port: 80, pool: "a b"}
