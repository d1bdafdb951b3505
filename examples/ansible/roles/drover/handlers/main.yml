# Unlike systemctl, "drover restart" hands over the VIPs and keeps all connections. It skips daemons that are not running.
- name: Restart Drover
  ansible.builtin.command: drover restart
  throttle: 1
