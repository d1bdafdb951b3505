vips: [10.0.0.100, "fd00::100"]
tunnel: {type: gre, checksum: true, directors: [10.0.0.5, "fd00::5"]}
