# want: 4:67: director: notify[0]: mail: tls: "yes" is not one of: required, opportunistic, implicit, off
director:
  notify:
    - mail: {smtp_server: a, email_from: a@b, email_to: c@d, tls: yes}
vips: []
services: []
