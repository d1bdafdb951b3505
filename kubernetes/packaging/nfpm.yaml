name: drover-kubernetes
description: |
  Kubernetes Services of type LoadBalancer for Drover directors
  Gives addresses to the Services of a Kubernetes cluster, and makes the
  directors forward their traffic to the nodes by direct routing.
depends: [drover]
overrides:
  rpm:
    depends: [drover, /bin/sh]
scripts:
  postinstall: kubernetes/packaging/postinstall.sh
  preremove: kubernetes/packaging/preremove.sh
