# want: 4:40: director: notify[0]: headers: must each be of the form "Name: value", of at most 4096 bytes
director:
  notify:
    - {webhook: "http://a/", headers: ["Authorization Bearer x"]}
vips: []
services: []
