# want: 4:39: director: notify[0]: timeout: "10" has no unit: write 10s, between 100ms and 1m0s
director:
  notify:
    - {webhook: "http://a/", timeout: 10}
vips: []
services: []
