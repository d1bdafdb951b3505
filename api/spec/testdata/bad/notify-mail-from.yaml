# want: 4:42: director: notify[0]: mail: email_from: "LVS <a@b>" is not an address such as ops@example.com
director:
  notify:
    - mail: {smtp_server: a, email_from: "LVS <a@b>", email_to: c@d}
vips: []
services: []
