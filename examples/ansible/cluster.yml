- name: Install and configure Drover
  hosts: drover_directors:drover_servers:drover_distributors
  become: true
  gather_facts: false
  any_errors_fatal: true
  roles: [drover]
