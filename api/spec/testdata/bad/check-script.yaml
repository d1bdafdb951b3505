# want: 8:13: services[0]: checks: checks of type script run programs on this director, which must be allowed in its own file: director: {scripts: true, script_users: [nobody]}
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11]
    checks: [{type: script, command: [/bin/true]}]
