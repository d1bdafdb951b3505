# promtool test rules drover.rules.test.yaml
rule_files: [drover.rules.yaml]
evaluation_interval: 5s
tests:
  - interval: 5s
    input_series:
      # The active director fails, another one takes over after 10 s, and later no director is active.
      - {series: 'drover_director_group_active{job="drover", instance="d1", group="default"}', values: "1x3 stale"}
      - {series: 'drover_director_group_active{job="drover", instance="d2", group="default"}', values: "0x4 1x10 0x20"}
      - {series: 'up{job="drover", instance="d1"}', values: "1x3 0x40"}
      # One of two real servers fails, and then the other one.
      - {series: 'drover_director_service_real_servers{job="drover", instance="d2", service="web", state="in"}', values: "2x2 1x10 0x20"}
      - {series: 'drover_director_service_real_servers{job="drover", instance="d2", service="web", state="out"}', values: "0x2 1x10 2x20"}
    alert_rule_test:
      - {eval_time: 60s, alertname: DroverNobodyActive, exp_alerts: []}
      - eval_time: 110s
        alertname: DroverNobodyActive
        exp_alerts:
          - exp_labels: {severity: critical, job: drover, group: default}
            exp_annotations:
              summary: No director is active for group default
              description: The VIPs of the group are unreachable. `drover status` on any director lists the missing voters.
      - {eval_time: 50s, alertname: DroverServiceFails, exp_alerts: []}
      - eval_time: 100s
        alertname: DroverServiceFails
        exp_alerts:
          - exp_labels: {severity: critical, job: drover, service: web}
            exp_annotations:
              summary: No real server of web is available
              description: New connections fail. `drover explain web` shows why each server is out of service.
      - eval_time: 100s
        alertname: DroverDown
        exp_alerts:
          - exp_labels: {severity: warning, job: drover, instance: d1}
            exp_annotations:
              summary: d1 does not respond
              description: Another director serves its VIPs, if there is one. The next failure may affect clients.
  - interval: 5s
    input_series:
      # All directors are lost after a minute: Prometheus marks their series stale, and up is 0. The distributors of the same job still respond.
      - {series: 'up{job="drover", instance="d1"}', values: "1x12 0x500"}
      - {series: 'up{job="drover", instance="d2"}', values: "1x12 0x500"}
      - {series: 'up{job="drover", instance="l1"}', values: "1x512"}
      - {series: 'drover_director_ipvs_reachable{job="drover", instance="d1"}', values: "1x12 stale"}
      - {series: 'drover_director_ipvs_reachable{job="drover", instance="d2"}', values: "1x12 stale"}
      - {series: 'drover_director_group_active{job="drover", instance="d1", group="main"}', values: "1x12 stale"}
      - {series: 'drover_director_group_active{job="drover", instance="d2", group="main"}', values: "0x12 stale"}
      - {series: 'drover_director_service_real_servers{job="drover", instance="d1", service="web", state="in"}', values: "3x12 stale"}
      # These are decommissioned, and Prometheus no longer scrapes them.
      - {series: 'up{job="drover-old", instance="d8"}', values: "1x12 stale"}
      - {series: 'drover_director_group_active{job="drover-old", instance="d8", group="main"}', values: "1x12 stale"}
      # One group is removed, and another one remains.
      - {series: 'up{job="drover-two", instance="d9"}', values: "1x500"}
      - {series: 'up{job="drover-two", instance="d10"}', values: "0x500"}
      - {series: 'drover_director_ipvs_reachable{job="drover-two", instance="d9"}', values: "1x500"}
      - {series: 'drover_director_group_active{job="drover-two", instance="d9", group="a"}', values: "1x500"}
      - {series: 'drover_director_group_active{job="drover-two", instance="d9", group="b"}', values: "1x12 stale"}
    alert_rule_test:
      - {eval_time: 60s, alertname: DroverNobodyActive, exp_alerts: []}
      - &inactive
        eval_time: 90s
        alertname: DroverNobodyActive
        exp_alerts:
          - exp_labels: {severity: critical, job: drover, group: main}
            exp_annotations:
              summary: No director is active for group main
              description: The VIPs of the group are unreachable. `drover status` on any director lists the missing voters.
      - {<<: *inactive, eval_time: 40m}
      - &fails
        eval_time: 90s
        alertname: DroverServiceFails
        exp_alerts:
          - exp_labels: {severity: critical, job: drover, service: web}
            exp_annotations:
              summary: No real server of web is available
              description: New connections fail. `drover explain web` shows why each server is out of service.
      - {<<: *fails, eval_time: 40m}
      - {eval_time: 40m, alertname: DroverAllDown, exp_alerts: []}
  - interval: 5s
    input_series:
      - {series: 'up{job="drover", instance="d1"}', values: "0x40"}
      - {series: 'up{job="drover", instance="d2"}', values: "0x20 1x20"}
    alert_rule_test:
      - eval_time: 90s
        alertname: DroverAllDown
        exp_alerts:
          - exp_labels: {severity: critical, job: drover}
            exp_annotations:
              summary: No instance of job drover responds
              description: Its hosts are down, or Prometheus cannot reach them.
      - {eval_time: 120s, alertname: DroverAllDown, exp_alerts: []}
  - interval: 5s
    input_series:
      # One of two directors loses its BGP session, and then no director advertises the VIP.
      - {series: 'drover_director_bgp_session{job="drover", instance="d1", router="10.0.0.1"}', values: "1x60"}
      - {series: 'drover_director_bgp_session{job="drover", instance="d2", router="10.0.0.1"}', values: "1x2 0x57"}
      - {series: 'drover_director_bgp_vip_announced{job="drover", instance="d1", vip="198.51.100.10"}', values: "1x40 0x20"}
      - {series: 'drover_director_table_equal{job="drover", instance="d1"}', values: "1x60"}
      - {series: 'drover_director_table_equal{job="drover", instance="d2"}', values: "0x60"}
    alert_rule_test:
      - {eval_time: 100s, alertname: DroverRouterLost, exp_alerts: []}
      - eval_time: 150s
        alertname: DroverRouterLost
        exp_alerts:
          - exp_labels: {severity: warning, job: drover, instance: d2, router: 10.0.0.1}
            exp_annotations:
              summary: d2 has no BGP session with router 10.0.0.1
              description: The router sends it no traffic. `drover status` shows the reason.
      - {eval_time: 200s, alertname: DroverNotRouted, exp_alerts: []}
      - eval_time: 240s
        alertname: DroverNotRouted
        exp_alerts:
          - exp_labels: {severity: critical, job: drover, vip: 198.51.100.10}
            exp_annotations:
              summary: 198.51.100.10 is not advertised to any router
              description: Clients cannot reach it. `drover status` shows the reason in the table of routers.
      - eval_time: 150s
        alertname: DroverTablesDiffer
        exp_alerts:
          - exp_labels: {severity: warning, job: drover, instance: d2}
            exp_annotations:
              summary: The IPVS table of d2 differs from the other directors
              description: Connections break if routers move them to this director. `drover diff` on this director shows the differences.
  - interval: 15s
    input_series:
      # Two sessions keep breaking; one shows it in its state, the other one only in the counter. A third session was lost once.
      - {series: 'drover_director_bgp_session{job="drover", instance="d1", router="10.0.0.1"}', values: "1 1 1 1 0 1 1 1 1 0 1 1 1 1 0 1 1 1 1 0 1 1 1 1 0 1 1 1 1 0 1 1 1 1 0 1 1 1 1 0"}
      - {series: 'drover_director_bgp_session_losses_total{job="drover", instance="d1", router="10.0.0.2"}', values: "0x8 1x8 2x8 3x8 4x8"}
      - {series: 'drover_director_bgp_session_losses_total{job="drover", instance="d1", router="10.0.0.3"}', values: "0x8 1x40"}
    alert_rule_test:
      - eval_time: 10m
        alertname: DroverRouterUnstable
        exp_alerts:
          - exp_labels: {severity: warning, job: drover, instance: d1, router: 10.0.0.1}
            exp_annotations:
              summary: The BGP session of d1 with router 10.0.0.1 keeps breaking
              description: "`drover status` and `drover doctor` on this director show the reason."
          - exp_labels: {severity: warning, job: drover, instance: d1, router: 10.0.0.2}
            exp_annotations:
              summary: The BGP session of d1 with router 10.0.0.2 keeps breaking
              description: "`drover status` and `drover doctor` on this director show the reason."
  - interval: 1m
    input_series:
      # The active director gets a second problem, and a standby is isolated. The state of another site is unknown.
      - {series: 'drover_director_group_active{job="a", instance="d1", group="default"}', values: 1x9}
      - {series: 'drover_director_verdict{job="a", instance="d1"}', values: 2x9}
      - {series: 'drover_director_problems{job="a", instance="d1", severity="critical", code="pool_down"}', values: 1x9}
      - {series: 'drover_director_problems{job="a", instance="d1", severity="critical", code="service_down"}', values: _x3 1x5}
      - {series: 'drover_director_problems{job="a", instance="d2", severity="critical", code="vip_not_served"}', values: 1x9}
      - {series: 'drover_director_verdict{job="b", instance="d3"}', values: 3x9}
      # Nothing uses the pool blue.
      - {series: 'drover_distributor_pool_servers{job="a", pool="blue", state="up"}', values: 0x9}
      - {series: 'drover_distributor_pool_failing{job="a", pool="blue"}', values: 0x9}
      - {series: 'drover_distributor_pool_servers{job="a", pool="green", state="up"}', values: 0x9}
      - {series: 'drover_distributor_pool_failing{job="a", pool="green"}', values: 1x9}
      - {series: 'drover_distributor_route_failing{job="a", route="www"}', values: 1x9}
      - {series: 'drover_distributor_route_failing{job="a", route="api"}', values: 0x9}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing", severity="critical"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="DroverCritical", job="a", code="pool_down"}', value: 1}
          - {labels: '{alertname="DroverCritical", job="a", code="service_down"}', value: 1}
          - {labels: '{alertname="DroverCritical", job="b"}', value: 1}
          - {labels: '{alertname="DroverPoolFails", job="a", pool="green", state="up"}', value: 1}
          - {labels: '{alertname="DroverRequestsFail", job="a", route="www"}', value: 1}
  - interval: 1m
    input_series:
      # Standalone distributors. The first has a good certificate for 24 hours, and the last has a verdict without a problem.
      - {series: 'drover_distributor_certificate_expiry_timestamp_seconds{job="good", name="www"}', values: 86400x20}
      - {series: 'drover_distributor_verdict{job="good"}', values: 0x20}
      - {series: 'drover_distributor_verdict{job="soon"}', values: 1x20}
      - {series: 'drover_distributor_problems{job="soon", severity="degraded", code="certificate_expires"}', values: 1x20}
      - {series: 'drover_distributor_verdict{job="bad"}', values: 2x20}
      - {series: 'drover_distributor_problems{job="bad", severity="critical", code="certificate_expired"}', values: 1x20}
      - {series: 'drover_distributor_problems{job="bad", severity="degraded", code="certificate_order_failed"}', values: 2x20}
      - {series: 'drover_distributor_verdict{job="unexplained"}', values: 2x20}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 18m
        exp_samples:
          - {labels: '{alertname="DroverCertificateExpires", job="soon"}', value: 1}
          - {labels: '{alertname="DroverCertificateExpires", job="bad"}', value: 1}
          - {labels: '{alertname="DroverCritical", job="bad", code="certificate_expired"}', value: 1}
          - {labels: '{alertname="DroverDegraded", job="bad", code="certificate_order_failed"}', value: 1}
          - {labels: '{alertname="DroverCritical", job="unexplained"}', value: 1}
  - interval: 1m
    input_series:
      # Of three certificates, one is in its last days, one has ten days left, and one is good for 24 hours.
      - {series: 'drover_distributor_problems{job="a", severity="degraded", code="certificate_expires"}', values: 2x5}
      - {series: 'drover_distributor_certificate_expiry_timestamp_seconds{job="a", name="last"}', values: 172800x5}
      - {series: 'drover_distributor_certificate_lifetime_seconds{job="a", name="last"}', values: 7776000x5}
      - {series: 'drover_distributor_certificate_expiry_timestamp_seconds{job="a", name="soon"}', values: 864000x5}
      - {series: 'drover_distributor_certificate_lifetime_seconds{job="a", name="soon"}', values: 31536000x5}
      - {series: 'drover_distributor_certificate_expiry_timestamp_seconds{job="a", name="good"}', values: 43200x5}
      - {series: 'drover_distributor_certificate_lifetime_seconds{job="a", name="good"}', values: 86400x5}
    promql_expr_test:
      - expr: count by (severity, name) (ALERTS{alertname="DroverCertificateExpires", alertstate="firing"})
        eval_time: 4m
        exp_samples:
          - {labels: '{severity="critical", name="last"}', value: 1}
          - {labels: '{severity="warning"}', value: 1}
