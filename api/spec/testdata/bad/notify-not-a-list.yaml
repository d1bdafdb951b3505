# want: 4:5: director: notify: expected a list, found a mapping
director:
  notify:
    webhook: http://a/
vips: []
services: []
