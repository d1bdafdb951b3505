# want: 4:73: director: notify[0]: mail: helo_name: "a b" is not a host name
director:
  notify:
    - mail: {smtp_server: a, email_from: a@b, email_to: c@d, helo_name: "a b"}
vips: []
services: []
