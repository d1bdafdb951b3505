processes:
  web1: [{name: fail2ban, command: [sh, fail2ban.sh], start: manual, ready: {output: Server ready}}]
scenario:
  - start: [crawler/web, web1/fail2ban]
  - run: {host: web1, command: [sh, -c, "for i in 1 2 3; do echo \"$(date +%s) bad password from 203.0.113.7\"; done >>login.log"]}
  - within: 60s
    until:
      - run: {host: d2, command: [drover, bans], output: '203\.0\.113\.7 +all +in .* jail.* fail2ban login on '}
  - name: banned
    within: 30s
    until:
      - connections: {probe: crawler/web, since: banned, min_ok: 20, min_failed: 20}

  # The jail does not lift the ban of an operator.
  - run: {host: d1, command: [drover, ban, 203.0.113.7, --for, 10m, --reason, by hand]}
  - run: {host: web1, command: [fail2ban-client, -s, fail2ban.sock, unban, 203.0.113.7]}
  - within: 60s
    until:
      - run: {host: d2, command: [drover, bans], output: '\ACLIENTS.*\n.*by hand\s*\z'}
  - expect:
      - log: {process: web1/fail2ban, lacks: ERROR}
