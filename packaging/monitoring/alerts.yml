# Alerts about boss for Prometheus. Each names the entry of boss-runbook(7) that helps.
#
# Several clusters need the label "cluster" to be told apart, and the job must be called "boss": see
# prometheus.yml. The times are for a scrape interval of 5 seconds.
groups:
  - name: boss
    interval: 5s
    rules:
      - alert: BossMissing
        # A server that does not answer counts as one that is not boss.
        expr: sum by (cluster) (boss_is_boss or up{job="boss"} * 0) == 0
        for: 10s
        labels:
          severity: critical
        annotations:
          summary: 'No server of the cluster {{ $labels.cluster }} is boss'
          description: '`bossctl status` on any of its servers says why, and what to do.'
          runbook: 'man boss-runbook, No boss'

      - alert: BossTwice
        # Prometheus asks each server at another moment. While the boss moves, it can see two.
        expr: sum by (cluster) (boss_is_boss) > 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} servers of the cluster {{ $labels.cluster }} are boss'
          description: >-
            If these are several clusters, give each its own label "cluster" in prometheus.yml. If
            not, stop bossd on the server that has started a cluster by mistake, as from a backup, even
            if its epoch is higher. After force-new-cluster, stop it on the old servers.
          runbook: 'man boss-runbook, A lost majority'

      - alert: BossUnsafe
        expr: max by (cluster) (boss_cluster_posture) == 2
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: 'The cluster {{ $labels.cluster }} is UNSAFE'
          description: >-
            `bossctl status` on each of its servers shows the reasons, and what to do. A server that
            is cut off reports this too, although another one may do the job.
          runbook: 'man boss-runbook, No boss'

      - alert: BossDegraded
        expr: max by (cluster) (boss_cluster_posture) >= 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The cluster {{ $labels.cluster }} is DEGRADED'
          description: >-
            It works, but the next failure may stop it. `bossctl status` on each of its servers
            shows the reasons, and what to do.
          runbook: 'man boss-runbook, Trouble'

      - alert: BossMemberLost
        # A member that has lost its network does not see the others, but they see each other.
        expr: max by (cluster, member) (boss_member_connected) == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.member }} of the cluster {{ $labels.cluster }} is lost'
          description: >-
            No other member is connected to it. See whether the server and its bossd run, and check
            the network. For a store, `bossctl status` shows the cause.
          runbook: 'man boss-runbook, A member is lost'

      - alert: BossMembersLost
        # Clusters with more than 32 members have no series for each member.
        expr: >-
          min by (cluster) (boss_members - boss_members_connected) > 0
          unless on (cluster) boss_member_connected
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'Members of the cluster {{ $labels.cluster }} are lost: {{ $value }}'
          description: '`bossctl status` shows which.'
          runbook: 'man boss-runbook, A member is lost'

      - alert: BossCheckFails
        expr: boss_check_up == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'The check {{ $labels.check }} fails on {{ $labels.instance }}'
          description: '`bossctl status` shows its last output, and what to do.'
          runbook: 'man boss-runbook, A check fails'

      - alert: BossMovesOften
        expr: max by (cluster) (increase(boss_changes_total[1h])) > 5
        labels:
          severity: warning
        annotations:
          summary: 'The boss of the cluster {{ $labels.cluster }} moves often'
          description: >-
            It has changed {{ $value | printf "%.0f" }} times in an hour. `bossctl history` shows
            the causes, such as a check that fails now and then.
          runbook: 'man boss-runbook, A check fails'

      - alert: BossCertificateExpires
        expr: boss_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: 'The certificate of {{ $labels.instance }} expires soon'
          description: >-
            In {{ $value | humanizeDuration }}, this server can no longer connect to the others.
            `bossctl status` there says how to renew it.
          runbook: 'man boss-runbook, Certificates'

      - alert: BossNotScraped
        expr: up{job="boss"} == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'bossd on {{ $labels.instance }} does not answer'
          description: >-
            See whether the server and its bossd run, and whether Prometheus reaches the address in
            [http] listen.
          runbook: 'man boss-runbook, A member is lost'
