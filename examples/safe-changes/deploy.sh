#!/bin/sh
# Deploys to both real servers at once. min_servers makes one of the drains wait until the other server is back.
deploy() {
  drover server drain "$1" --wait 60s && mkdir /run/deploying && sleep 1 && rmdir /run/deploying && drover server undrain "$1"
}
deploy web1 & first=$!
deploy web2 && wait $first
