vips: [10.0.0.100, "fd00::100"]
tunnel: {type: gue, port: 6080, checksum: remote, directors: [10.0.0.5, "fd00::5"]}
