# want: 4:67: director: notify[0]: mail: tls: opportunistic may send what is in auth_file in the clear: must be required or implicit
director:
  notify:
    - mail: {smtp_server: a, email_from: a@b, email_to: c@d, tls: opportunistic, auth_file: x}
vips: []
services: []
