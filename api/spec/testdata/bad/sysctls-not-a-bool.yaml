# want: 3:12: director: sysctls: "maybe" is neither true nor false
director:
  sysctls: maybe
vips: []
services: []
