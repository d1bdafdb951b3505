# want: 4:16: director: notify[0]: webhook: is not a URL such as https://hooks.example.com/lvs
director:
  notify:
    - webhook: ftp://hooks.example.com/lvs
vips: []
services: []
