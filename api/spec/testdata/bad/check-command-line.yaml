# want: 9:44: services[0] ("web"): checks[0] ("script"): command: "/usr/local/bin/check --quick" would be a single path with spaces: write the program and its arguments as a list, [/usr/local/bin/check, --quick]
director: {interface: eth0, scripts: true}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    checks:
      - {type: script, path: rip, command: /usr/local/bin/check --quick}
    real_servers: [10.0.0.11, 10.0.0.12]
