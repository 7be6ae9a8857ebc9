# Unit tests of the alert rules, for `promtool test rules`. Each instance has one problem, and `healthy` has none.
rule_files:
  - serfsnap-guard.rules.yml
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - { series: 'serfsnap_guard_agent_up{instance="healthy"}', values: 1x30 }
      - { series: 'serfsnap_guard_able_to_join{instance="healthy"}', values: 1x30 }
      - { series: 'serfsnap_guard_servers_alive{instance="healthy"}', values: 3x30 }
      - { series: 'serfsnap_guard_has_leader{instance="healthy"}', values: 1x30 }
      - { series: 'serfsnap_guard_blocked{instance="healthy"}', values: 0x30 }
      - { series: 'serfsnap_guard_last_check_timestamp_seconds{instance="healthy"}', values: 0+60x30 }
      - { series: 'serfsnap_guard_agent_up{instance="restarted"}', values: 1x7 0 1x21 }
      - { series: 'serfsnap_guard_able_to_join{instance="restarted"}', values: 1x7 0 1x21 }
      - { series: 'serfsnap_guard_servers_alive{instance="restarted"}', values: 3x7 0 3x21 }
      - { series: 'serfsnap_guard_has_leader{instance="restarted"}', values: 1x7 0 1x21 }
      - { series: 'serfsnap_guard_blocked{instance="restarted"}', values: 0x30 }
      - { series: 'serfsnap_guard_last_check_timestamp_seconds{instance="restarted"}', values: 0+60x30 }
      - { series: 'serfsnap_guard_agent_up{instance="stopped"}', values: 1x30 }
      - { series: 'serfsnap_guard_able_to_join{instance="stopped"}', values: 1x30 }
      - { series: 'serfsnap_guard_last_check_timestamp_seconds{instance="stopped"}', values: 0x30 }
      - { series: 'serfsnap_guard_agent_up{instance="down"}', values: 0x30 }
      - { series: 'serfsnap_guard_able_to_join{instance="down"}', values: 0x30 }
      - { series: 'serfsnap_guard_servers_alive{instance="down"}', values: 0x30 }
      - { series: 'serfsnap_guard_has_leader{instance="down"}', values: 0x30 }
      - { series: 'serfsnap_guard_blocked{instance="down"}', values: 0x30 }
      - { series: 'serfsnap_guard_last_check_timestamp_seconds{instance="down"}', values: 0x30 }
      - { series: 'serfsnap_guard_agent_up{instance="unable"}', values: 1x30 }
      - { series: 'serfsnap_guard_able_to_join{instance="unable"}', values: 0x30 }
      - { series: 'serfsnap_guard_agent_up{instance="alone"}', values: 1x30 }
      - { series: 'serfsnap_guard_servers_alive{instance="alone"}', values: 0x30 }
      - { series: 'serfsnap_guard_has_leader{instance="alone"}', values: 0x30 }
      - { series: 'serfsnap_guard_servers_alive{instance="leaderless"}', values: 3x30 }
      - { series: 'serfsnap_guard_has_leader{instance="leaderless"}', values: 0x30 }
      - { series: 'serfsnap_guard_blocked{instance="healed"}', values: 0x3 1x3 0x22 }
      - { series: 'serfsnap_guard_blocked{instance="refused"}', values: 1x28 0 1 }
      - { series: 'serfsnap_guard_missing_datacenters{instance="cut-off"}', values: 1x30 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1m
        exp_samples: []
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples:
          - { labels: '{alertname="GuardStopped", instance="stopped"}', value: 1 }
          - { labels: '{alertname="GuardAgentDown", instance="down"}', value: 1 }
          - { labels: '{alertname="GuardCannotJoin", instance="unable"}', value: 1 }
          - { labels: '{alertname="GuardSeesNoServer", instance="alone"}', value: 1 }
          - { labels: '{alertname="GuardSeesNoLeader", instance="leaderless"}', value: 1 }
          - { labels: '{alertname="GuardRefusedJoin", instance="refused"}', value: 1 }
          - { labels: '{alertname="GuardMissesDatacenter", instance="cut-off"}', value: 1 }
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="GuardStopped", instance="stopped"}', value: 1 }
          - { labels: '{alertname="GuardAgentDown", instance="down"}', value: 1 }
          - { labels: '{alertname="GuardCannotJoin", instance="unable"}', value: 1 }
          - { labels: '{alertname="GuardSeesNoServer", instance="alone"}', value: 1 }
          - { labels: '{alertname="GuardSeesNoLeader", instance="leaderless"}', value: 1 }
          - { labels: '{alertname="GuardRefusedJoin", instance="refused"}', value: 1 }
          - { labels: '{alertname="GuardMissesDatacenter", instance="cut-off"}', value: 1 }
      - expr: max_over_time(ALERTS{alertstate="firing", instance=~"healthy|restarted|healed"}[30m])
        eval_time: 30m
        exp_samples: []

  # The commands name the service and the record of the guard that raises the alert.
  - interval: 1m
    input_series:
      - { series: 'serfsnap_guard_missing_datacenters{instance="s1", pool="consul-wan"}', values: 1x10 }
      - { series: 'serfsnap_guard_agent_up{instance="no-pool"}', values: 1x10 }
      - { series: 'serfsnap_guard_able_to_join{instance="no-pool"}', values: 0x10 }
    alert_rule_test:
      - alertname: GuardMissesDatacenter
        eval_time: 8m
        exp_alerts:
          - exp_labels: { instance: s1, pool: consul-wan, severity: critical }
            exp_annotations:
              summary: The agent on s1 sees no server of another datacenter or region.
              description: Repair the network, and the guard joins them. If they are gone for good, run `serfsnap guard --state /var/lib/serfsnap/consul-wan/guard.snapshot --forget NAME` on every server, with the names in the guard's log.
      - alertname: GuardCannotJoin
        eval_time: 8m
        exp_alerts:
          - exp_labels: { instance: no-pool, severity: warning }
            exp_annotations:
              summary: The guard on no-pool could not act in an outage.
              description: The log of the guard names the cause. After a fix, `systemctl reload serfsnap-guard@INSTANCE` repeats the check.
