# want: 4:16: director: notify[0]: webhook: has a fragment, which would not be sent: remove everything from #
director:
  notify:
    - webhook: https://hooks.example.com/#lvs
vips: []
services: []
