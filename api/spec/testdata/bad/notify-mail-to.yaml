# want: 4:13: director: notify[0]: mail: email_to: is required
director:
  notify:
    - mail: {smtp_server: a, email_from: a@b}
vips: []
services: []
