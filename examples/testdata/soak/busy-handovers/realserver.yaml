# Not in the cluster, so the directors learn nothing about its sockets.
vips: [10.0.0.100]
