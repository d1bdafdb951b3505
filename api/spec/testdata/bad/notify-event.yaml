# want: 4:45: director: notify[0]: events: "helth" is not one of: all, role, health, drain, weights, tracker, conflict, election, late, spec, gossip, handover, maintenance, bgp, keys, reload, sync, timeouts, zero, notify, verdict, hook, ban, incident
director:
  notify:
    - {webhook: "http://a/", events: [role, helth]}
vips: []
services: []
