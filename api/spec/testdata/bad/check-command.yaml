# want: 8:39: services[0]: checks[0] ("script"): command: "check" is not an absolute path
director: {interface: eth0, scripts: true}
vips: [192.0.2.10]
services:
  - address: 192.0.2.10
    port: 80
    real_servers: [10.0.0.11]
    checks: [{type: script, command: [check]}]
