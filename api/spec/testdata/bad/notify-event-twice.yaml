# want: 4:53: director: notify[0]: events: "role" is listed twice
director:
  notify:
    - {webhook: "http://a/", events: [role, health, role]}
vips: []
services: []
