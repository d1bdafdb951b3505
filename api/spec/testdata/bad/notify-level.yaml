# want: 4:37: director: notify[0]: level: "debug" is not one of: info, warn, error
director:
  notify:
    - {webhook: "http://a/", level: debug}
vips: []
services: []
