# want: 4:12: director: notify[0]: ca: must be in the mapping mail
director:
  notify:
    - {ca: /etc/ca.pem, mail: {smtp_server: a, email_from: a@b, email_to: c@d}}
vips: []
services: []
