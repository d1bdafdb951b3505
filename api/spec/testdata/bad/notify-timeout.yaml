# want: 4:39: director: notify[0]: timeout: 2m is out of range: must be between 100ms and 1m0s
director:
  notify:
    - {webhook: "http://a/", timeout: 2m}
vips: []
services: []
