# want: 4:35: director: notify[0]: user: is required
director:
  notify:
    - {script: [/bin/page], user: ""}
vips: []
services: []
