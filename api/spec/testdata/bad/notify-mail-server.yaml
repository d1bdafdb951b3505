# want: 4:13: director: notify[0]: mail: smtp_server: is required
director:
  notify:
    - mail: {email_from: a@b, email_to: c@d}
vips: []
services: []
