# want: 4:7: director: notify[0]: has webhook and script: must have exactly one of them: use a separate sink for each
director:
  notify:
    - {webhook: "http://a/", script: [/bin/true]}
vips: []
services: []
