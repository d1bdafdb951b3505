- name: Check the inventory
  ansible.builtin.assert:
    that:
      - groups.drover_directors | default([]) | length > 0
      - groups.drover_voters | default([]) | difference(groups.drover_servers | default([])) | length == 0
    fail_msg: drover_directors must have a host, and each host of drover_voters must be in drover_servers.
    quiet: true
  run_once: true

- name: Copy the package
  ansible.builtin.copy:
    src: "{{ drover_package }}"
    dest: /var/cache/drover.deb
    mode: "0644"

# An upgrade runs "drover restart", which waits for the other voters.
- name: Install the package
  ansible.builtin.apt:
    deb: /var/cache/drover.deb

# An existing file is kept, because "drover keys" rotates the key in it.
- name: Install the cluster key
  ansible.builtin.copy:
    src: "{{ drover_key_file }}"
    dest: /etc/drover/cluster.key
    mode: "0600"
    force: false
  diff: false

# The files can contain secrets, such as the URL of a webhook.
- name: Configure the daemons
  ansible.builtin.template:
    src: daemon.yaml.j2
    dest: /etc/drover/{{ item }}.yaml
    mode: "0600"
    validate: drover validate --as {{ item }} %s
  diff: false
  loop: "{{ drover_daemons }}"
  notify: Restart Drover

- name: Restart running daemons whose files have changed
  ansible.builtin.meta: flush_handlers

- name: Start the director and the agent
  ansible.builtin.systemd:
    name: drover-{{ item }}
    enabled: true
    state: started
  loop: "{{ drover_daemons | reject('eq', 'distributor') }}"

# It fails until a director is active. Exit status 2 means that the file is invalid. Comments and layout do not count as a change.
- name: Apply the specification
  ansible.builtin.command:
    cmd: drover apply -f - --message ansible --output json {{ '--dry-run' if ansible_check_mode else '' }}
    stdin: "{{ lookup('file', drover_specification) }}"
  delegate_to: "{{ groups.drover_directors[0] }}"
  run_once: true
  check_mode: false
  register: drover_apply
  until: drover_apply.rc in [0, 2]
  retries: 30
  delay: 2
  changed_when: drover_apply.rc == 0 and (drover_apply.stdout | from_json).changes | length > 0

# A distributor only becomes ready when it has a specification.
- name: Start the distributor
  ansible.builtin.systemd:
    name: drover-distributor
    enabled: true
    state: started
  when: "'distributor' in drover_daemons"
