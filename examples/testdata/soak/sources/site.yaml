vips: []
services: []
sources: [{name: consul, addresses: [10.0.0.128/26, 10.0.0.2]}]
