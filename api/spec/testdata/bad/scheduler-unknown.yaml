# want: 8:16: services[0] ("web"): scheduler: "wrrr" is not one of: rr, wrr, lc, wlc, lblc, lblcr, dh, sh, sed, nq, fo, ovf, mh, twos
director: {interface: eth0}
vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    scheduler: wrrr
    real_servers: [10.0.0.11, 10.0.0.12]
