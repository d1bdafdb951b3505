# The daemons of this host.
drover_daemons: >-
  {{ ['director'] * ('drover_directors' in group_names) + ['realserver'] * ('drover_servers' in group_names)
     + ['distributor'] * ('drover_distributors' in group_names) }}
