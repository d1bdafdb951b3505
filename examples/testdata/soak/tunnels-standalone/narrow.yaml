vips: [10.0.0.100, "fd00::100"]
tunnel: {directors: 10.0.0.5, mtu: 1400}
