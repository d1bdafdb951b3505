# want: 4:41: director: notify[0]: retry_for: 48h is out of range: must be between 0s and 24h0m0s
director:
  notify:
    - {webhook: "http://a/", retry_for: 48h}
vips: []
services: []
