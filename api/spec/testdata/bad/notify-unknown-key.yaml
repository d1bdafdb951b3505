# want: 4:30: director: notify[0]: unknown field "retries": expected one of: name, events, level, timeout, retry_for, webhook, headers, secret_file, ca, script, user, mail
director:
  notify:
    - {webhook: "http://a/", retries: 3}
vips: []
services: []
