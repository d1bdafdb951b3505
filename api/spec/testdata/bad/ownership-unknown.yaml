# want: 4:14: director: ownership: "mine" is not one of: all, listed
director:
  interface: eth0
  ownership: mine
vips: []
services: []
