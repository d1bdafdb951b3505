# want: 4:40: director: notify[0]: headers: Content-Type is set by the director
director:
  notify:
    - {webhook: "http://a/", headers: ["content-type: text/plain"]}
vips: []
services: []
