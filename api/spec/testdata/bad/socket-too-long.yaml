# want: 3:11: director: socket: path of 120 bytes is too long for a socket: must be at most 107
director:
  socket: /run/dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd/sock
vips: []
services: []
