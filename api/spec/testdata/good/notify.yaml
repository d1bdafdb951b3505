director:
  interface: eth0
  notify:
    - webhook: http://127.0.0.1:9000/hook?team=lvs
    - name: signed
      webhook: https://[2001:db8::1]:8443/
      headers: "X-Team: lvs"
      secret_file: hooks.secret
      ca: /etc/drover/ca.pem
      events: all
      level: warn
      timeout: 100ms
      retry_for: 0s
    - script: /usr/local/bin/page
    - name: page-2
      script: [/usr/local/bin/page, "", --team=lvs]
      user: root
      retry_for: 24h
      timeout: 1m
      events: role
    - mail: {smtp_server: mail.example.com, email_from: lvs@example.com, email_to: ops@example.com}
    - name: smarthost
      level: error
      mail:
        smtp_server: "[2001:db8::25]:587"
        email_from: lvs@example.com
        email_to: [ops@example.com, "night+shift@example.com"]
        helo_name: director1.example.com
        auth_file: /etc/drover/mail.auth
        ca: ca.pem
    - {name: smtps, mail: {smtp_server: "2001:db8::25", email_from: lvs@example.com, email_to: ops@example.com, tls: implicit}}
vips: []
services: []
