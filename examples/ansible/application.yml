# Replace these tasks with the deployment of your application. The server has no connections while they run.
- name: Stop the web server
  ansible.builtin.systemd: {name: nginx, state: stopped}

- name: Install the release
  ansible.builtin.copy:
    content: "release {{ release }} on {{ inventory_hostname }}\n"
    dest: /var/www/html/index.html
    mode: "0644"

- name: Start the web server
  ansible.builtin.systemd: {name: nginx, state: started}
