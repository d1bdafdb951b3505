# want: 4:34: director: notify[0]: ca: has no effect without https
director:
  notify:
    - {webhook: "http://a/", ca: /etc/ca.pem}
vips: []
services: []
