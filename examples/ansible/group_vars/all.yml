ansible_user: root

# Files on the machine that runs Ansible.
drover_package: "{{ playbook_dir }}/drover.deb"
drover_key_file: "{{ playbook_dir }}/cluster.key"
drover_specification: "{{ playbook_dir }}/site.yaml"
