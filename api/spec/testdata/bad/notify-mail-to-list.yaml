# want: 4:57: director: notify[0]: mail: email_to: "c@d, e@f" is not an address such as ops@example.com
director:
  notify:
    - mail: {smtp_server: a, email_from: a@b, email_to: "c@d, e@f"}
vips: []
services: []
