vips: [10.0.0.100/24]
services: []
