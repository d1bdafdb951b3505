# want: 4:27: director: notify[0]: mail: smtp_server: "smtp://a" is not a host or HOST:PORT, such as mail.example.com:25
director:
  notify:
    - mail: {smtp_server: "smtp://a", email_from: a@b, email_to: c@d}
vips: []
services: []
