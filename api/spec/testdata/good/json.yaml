{"director": {"interface": "eth0"}, "vips": ["192.0.2.10"], "services": [
  {"name": "web", "address": "192.0.2.10", "port": 80, "real_servers": [{"address": "10.0.0.11", "weight": 5}]}]}
