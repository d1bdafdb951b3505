# want: 4:16: director: notify[0]: script: "page" is not an absolute path
director:
  notify:
    - script: [page, --team]
vips: []
services: []
