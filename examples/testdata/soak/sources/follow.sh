#!/bin/sh
# One round of the script in docs/automation.md#services-that-a-program-owns, for a catalogue with the addresses in the arguments.
set -e
nodes=$(jq -n '$ARGS.positional | map({Address: .})' --args "$@")
echo "$nodes" | jq '{vips: ["10.0.0.130"], services: [{name: "shop", address: "10.0.0.130", port: 80,
  checks: ["tcp"], real_servers: map(.Address) | unique}]}' | drover apply --source consul -f -
