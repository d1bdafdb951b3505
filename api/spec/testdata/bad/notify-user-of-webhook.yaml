# want: 4:36: director: notify[0]: user: is for a script, not for a webhook
director:
  notify:
    - {webhook: "http://a/", user: root}
vips: []
services: []
