# want: 4:27: director: notify[0]: mail: smtp_server: port "0" is out of range: must be between 1 and 65535
director:
  notify:
    - mail: {smtp_server: "a:0", email_from: a@b, email_to: c@d}
vips: []
services: []
