# want: 4:14: director: notify[0] ("Ops Team"): name: "Ops Team" must be 1 to 63 of a-z, 0-9 and -, not beginning or ending with -
director:
  notify:
    - {name: Ops Team, webhook: "http://a/"}
vips: []
services: []
