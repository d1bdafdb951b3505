# want: 4:78: director: notify[0]: mail: ca: has no effect with tls: off
director:
  notify:
    - mail: {smtp_server: a, email_from: a@b, email_to: c@d, tls: "off", ca: /x}
vips: []
services: []
