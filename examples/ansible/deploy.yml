# A rolling deployment. It stops at the first server that fails, and leaves the others in service.
- name: Deploy to one real server at a time
  hosts: drover_servers
  become: true
  gather_facts: false
  serial: 1
  any_errors_fatal: true
  vars:
    director: "{{ groups.drover_directors[0] }}" # any director accepts commands
    drain_timeout: 10m
    health_url: http://127.0.0.1/
  tasks:
    - name: Drain the server, and wait for its last connection
      ansible.builtin.command:
        argv: [drover, server, drain, "{{ inventory_hostname }}", --wait, "{{ drain_timeout }}", --output, json]
      delegate_to: "{{ director }}"
      register: drain
      changed_when: drain.rc == 0 and (drain.stdout | from_json).changed

    - name: Deploy the application
      ansible.builtin.import_tasks: application.yml

    - name: Wait until the application responds
      ansible.builtin.uri:
        url: "{{ health_url }}"
        use_proxy: false
      register: response
      until: response.status == 200
      retries: "{{ health_retries | default(30) }}"
      delay: 2
      when: not ansible_check_mode

    - name: Undrain the server
      ansible.builtin.command:
        argv: [drover, server, undrain, "{{ inventory_hostname }}", --output, json]
      delegate_to: "{{ director }}"
      register: undrain
      changed_when: undrain.rc == 0 and (undrain.stdout | from_json).changed

    # Otherwise the next drain could start while the health checks still have this server marked down.
    - name: Wait until the server is in service
      ansible.builtin.command:
        argv: [drover, explain, "{{ inventory_hostname }}", --output, json]
      delegate_to: "{{ director }}"
      register: explain
      until: explain.rc == 0 and explain.stdout | from_json | map(attribute='servers') | flatten | map(attribute='state') | unique == ['in']
      retries: "{{ health_retries | default(30) }}"
      delay: 2
      changed_when: false
      when: not ansible_check_mode
