# want: 4:16: director: notify[0]: webhook: port 70000 is out of range: must be between 1 and 65535
director:
  notify:
    - webhook: https://hooks.example.com:70000/
vips: []
services: []
