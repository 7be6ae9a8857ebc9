# Alert rules for the metrics of `serfsnap guard`. Add this file to `rule_files` in the configuration of Prometheus.
#
# A host that is down has no series, so also alert on `up == 0` for its node_exporter.
# The commands are for the service of the package, whose instances have the names of their pools.
groups:
  - name: serfsnap-guard
    rules:
      # The collector serves the file of a guard that has ended for ever, so only its times show the end.
      - alert: GuardStopped
        expr: time() - serfsnap_guard_last_check_timestamp_seconds > 300 and serfsnap_guard_agent_up == 1 and serfsnap_guard_able_to_join == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The guard on {{ $labels.instance }} does not run, or cannot write its metrics.
          description: Look at `systemctl status 'serfsnap-guard@*'` on this host.

      - alert: GuardAgentDown
        expr: serfsnap_guard_agent_up == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The guard on {{ $labels.instance }} does not reach its agent.
          description: Start the agent. If it runs, the log of the guard has the cause.

      - alert: GuardCannotJoin
        expr: serfsnap_guard_able_to_join == 0 and serfsnap_guard_agent_up == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The guard on {{ $labels.instance }} could not act in an outage.
          description: The log of the guard names the cause. After a fix, `systemctl reload serfsnap-guard@{{ or $labels.pool "INSTANCE" }}` repeats the check.

      - alert: GuardSeesNoServer
        expr: serfsnap_guard_servers_alive == 0 and serfsnap_guard_agent_up == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: The agent on {{ $labels.instance }} sees no server.
          description: The log of the guard says whom it has asked, and why it has not joined them.

      - alert: GuardSeesNoLeader
        expr: serfsnap_guard_has_leader == 0 and serfsnap_guard_servers_alive > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: The servers of the agent on {{ $labels.instance }} have no leader.
          description: If all servers run and see each other, stop them and follow /usr/share/doc/serfsnap/docs/RECOVERY.md.

      # A healing can begin with a refusal. The range bridges a lost answer, and a restart of the guard.
      - alert: GuardRefusedJoin
        expr: max_over_time(serfsnap_guard_blocked[2m]) > 0
        for: 7m
        labels:
          severity: warning
        annotations:
          summary: The guard on {{ $labels.instance }} keeps refusing a node that runs, so the cluster may be split.
          description: The log of the guard has the reason and the next step. The alert ends when the node is joined, stopped or forgotten.

      - alert: GuardMissesDatacenter
        expr: max_over_time(serfsnap_guard_missing_datacenters[2m]) > 0
        for: 7m
        labels:
          severity: critical
        annotations:
          summary: The agent on {{ $labels.instance }} sees no server of another datacenter or region.
          description: Repair the network, and the guard joins them. If they are gone for good, run `serfsnap guard --state /var/lib/serfsnap/{{ or $labels.pool "INSTANCE" }}/guard.snapshot --forget NAME` on every server, with the names in the guard's log.
