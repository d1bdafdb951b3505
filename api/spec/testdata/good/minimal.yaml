vips: []
services: []
