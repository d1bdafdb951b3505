# want: 4:57: director: notify[0]: mail: email_to: "c@d\r\nBcc: x@y" has characters that cannot be printed
director:
  notify:
    - mail: {smtp_server: a, email_from: a@b, email_to: "c@d\r\nBcc: x@y"}
vips: []
services: []
