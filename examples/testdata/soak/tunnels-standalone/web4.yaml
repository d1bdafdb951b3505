vips: [10.0.0.200]
tunnel: {directors: 10.0.0.5}
