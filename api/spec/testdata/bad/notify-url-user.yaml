# want: 4:16: director: notify[0]: webhook: has a user in the URL: write the header Authorization among headers instead
director:
  notify:
    - webhook: https://me:secret@hooks.example.com/
vips: []
services: []
