# want: 4:40: director: notify[0]: secret_file: is for a webhook, not for a script
director:
  notify:
    - {script: /bin/true, secret_file: /etc/x}
vips: []
services: []
