# want: 5:7: director: notify[1]: name: "webhook" is already used in line 4: each sink needs a unique name
director:
  notify:
    - webhook: http://a/
    - webhook: http://b/
vips: []
services: []
