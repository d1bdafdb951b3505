# want: 3:11: director: socket: "director.sock" is not an absolute path (or empty, to disable the socket)
director:
  socket: director.sock
vips: []
services: []
