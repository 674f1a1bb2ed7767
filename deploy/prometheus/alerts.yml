# Alerts for DSV. docs/operate/monitoring.md says how to scrape the nodes, and docs/reference/alerts.md what to do
# about each alert.
#
# Each node reports the state as it sees it, and an isolated or compromised node may report a wrong one. So an
# alert about the cluster's state needs half of the nodes that answer. A compromised node may send any
# numbers, and many series. So each rule compares first, and then keeps one series for each node.
groups:
  - name: dsv
    rules:
      - alert: DSVNotScraped
        expr: absent(up{job="dsv"})
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'Prometheus has no targets with job="dsv", so no other alert of DSV can fire.'
          runbook_url: https://github.com/dsvault/dsv/blob/main/docs/reference/alerts.md#dsvnotscraped
      - alert: DSVDown
        expr: sum by (job, cluster) (up{job="dsv"}) < 2
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'One node at most answers Prometheus: the others are off or sealed, or refuse its token or certificate.'
          runbook_url: https://github.com/dsvault/dsv/blob/main/docs/reference/alerts.md#dsvdown
      - alert: DSVUnavailable
        expr: |
          count by (job, cluster) (group by (job, cluster, instance) (dsv_cluster_state{state="unavailable"} == 1))
          / count by (job, cluster) (group by (job, cluster, instance) (dsv_cluster_state)) >= 0.5
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Some or all secrets cannot be read.'
          runbook_url: https://github.com/dsvault/dsv/blob/main/docs/reference/alerts.md#dsvunavailable
      - alert: DSVReadOnly
        expr: |
          count by (job, cluster) (group by (job, cluster, instance) (dsv_cluster_state{state="read-only"} == 1))
          / count by (job, cluster) (group by (job, cluster, instance) (dsv_cluster_state)) >= 0.5
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Writes are refused.'
          runbook_url: https://github.com/dsvault/dsv/blob/main/docs/reference/alerts.md#dsvreadonly
      - alert: DSVLogUnavailable
        expr: |
          count by (job, cluster) (group by (job, cluster, instance) (dsv_log_available == 0))
          / count by (job, cluster) (group by (job, cluster, instance) (dsv_log_available)) >= 0.5
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Kafka does not answer or takes no records, so no secret or token can be changed.'
          runbook_url: https://github.com/dsvault/dsv/blob/main/docs/reference/alerts.md#dsvlogunavailable
      - alert: DSVNoMargin
        expr: |
          count by (job, cluster) (group by (job, cluster, instance) (dsv_cluster_margin <= 0))
          / count by (job, cluster) (group by (job, cluster, instance) (dsv_cluster_margin)) >= 0.5
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'No node is spare: some secrets cannot be read, or will not be if one more goes.'
          runbook_url: https://github.com/dsvault/dsv/blob/main/docs/reference/alerts.md#dsvnomargin
      - alert: DSVKeyAtRisk
        expr: group by (job, cluster) (dsv_root_key_at_risk > 0)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'Too few keepers hold root keys: restart nothing, or the key custodians may have to unseal nodes.'
          runbook_url: https://github.com/dsvault/dsv/blob/main/docs/reference/alerts.md#dsvkeyatrisk
      - alert: DSVImpaired # by the share of time: each change of the state begins the time of the other alerts anew
        expr: |
          count_over_time((
            count by (job, cluster) (group by (job, cluster, instance) (dsv_cluster_state{state=~"read-only|key-at-risk|unavailable"} == 1))
            / count by (job, cluster) (group by (job, cluster, instance) (dsv_cluster_state)) >= 0.5
          )[10m:30s]) >= 14
          unless on (job, cluster) count_over_time(ALERTS{alertname=~"DSV(Unavailable|ReadOnly|KeyAtRisk)", alertstate="firing"}[10m])
        labels: {severity: critical}
        annotations:
          summary: 'For seven of the last ten minutes the cluster was read-only, unavailable, or had keys at risk.'
          runbook_url: https://github.com/dsvault/dsv/blob/main/docs/reference/alerts.md#dsvimpaired
      - alert: DSVKeeperAlarm
        expr: max by (job, cluster, instance) (dsv_keeper_alarms > 0)
        labels: {severity: critical}
        annotations:
          summary: 'A keeper held a share that {{ $labels.instance }} never gave it: somebody may use the identity of that node.'
          runbook_url: https://github.com/dsvault/dsv/blob/main/docs/reference/alerts.md#dsvkeeperalarm
      - alert: DSVLogDamaged
        expr: max by (job, cluster, instance) (dsv_log_damaged > 0)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} refuses some secrets or changes of tokens, since a part of the log is damaged.'
          runbook_url: https://github.com/dsvault/dsv/blob/main/docs/reference/alerts.md#dsvlogdamaged
      - alert: DSVLogMisconfigured
        expr: group by (job, cluster) (dsv_log_misconfigured > 0)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Somebody has changed the topics or the rights on them: the log can lose records, and a node that restarts does not follow it.'
          runbook_url: https://github.com/dsvault/dsv/blob/main/docs/reference/alerts.md#dsvlogmisconfigured
      - alert: DSVAlarm
        expr: group by (job, cluster) (dsv_cluster_alarms > 0)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'dsvctl status shows an ALARM at some node.'
          runbook_url: https://github.com/dsvault/dsv/blob/main/docs/reference/alerts.md#dsvalarm
      - alert: DSVRequestsFail
        expr: |
          sum by (job, cluster, instance) (rate(dsv_http_request_duration_seconds_count{route=~"/v1/(ns|.mount.).*", code=~"5.."}[5m]))
          / sum by (job, cluster, instance) (rate(dsv_http_request_duration_seconds_count{route=~"/v1/(ns|.mount.).*"}[5m])) > 0.05
          or
          sum by (job, cluster, instance) (rate(dsv_http_request_duration_seconds_count{route=~"/v1/(login|auth/|token/).*", code=~"5.."}[5m]))
          / sum by (job, cluster, instance) (rate(dsv_http_request_duration_seconds_count{route=~"/v1/(login|auth/|token/).*"}[5m])) > 0.05
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} fails {{ $value | humanizePercentage }} of the requests for secrets, or of the logins.'
          runbook_url: https://github.com/dsvault/dsv/blob/main/docs/reference/alerts.md#dsvrequestsfail
      - alert: DSVCertificateEnds
        expr: min by (job, cluster) (dsv_certificate_end_timestamp_seconds - time() < 7 * 86400)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'A certificate expires in {{ $value | humanizeDuration }}. The cluster may stop serving then. dsvctl status names the cure.'
          runbook_url: https://github.com/dsvault/dsv/blob/main/docs/reference/alerts.md#dsvcertificateends
      - alert: DSVNodeDown
        expr: up{job="dsv"} == 0 and on (job, cluster) sum by (job, cluster) (up{job="dsv"}) >= 2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is off or sealed, or refuses Prometheus.'
          runbook_url: https://github.com/dsvault/dsv/blob/main/docs/reference/alerts.md#dsvnodedown
      - alert: DSVNoStatus
        expr: up{job="dsv"} == 1 unless on (job, cluster, instance) dsv_cluster_state
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} answers, but cannot tell the state of the cluster in time.'
          runbook_url: https://github.com/dsvault/dsv/blob/main/docs/reference/alerts.md#dsvnostatus
      - alert: DSVNotHealthy
        expr: group by (job, cluster) (dsv_cluster_state{state="healthy"} == 0)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'dsvctl status does not say HEALTHY at some node.'
          runbook_url: https://github.com/dsvault/dsv/blob/main/docs/reference/alerts.md#dsvnothealthy
      - alert: DSVWarning
        expr: group by (job, cluster) (dsv_cluster_warnings > 0)
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'dsvctl status shows a warning at some node.'
          runbook_url: https://github.com/dsvault/dsv/blob/main/docs/reference/alerts.md#dsvwarning
      - alert: DSVMissingShards
        expr: max by (job, cluster, instance) (dsv_missing_shards > 0)
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} lacks {{ $value }} shards.'
          runbook_url: https://github.com/dsvault/dsv/blob/main/docs/reference/alerts.md#dsvmissingshards
      - alert: DSVLagging
        expr: max by (job, cluster, instance) (dsv_log_lag_records > 1000)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is {{ $value }} records behind the log.'
          runbook_url: https://github.com/dsvault/dsv/blob/main/docs/reference/alerts.md#dsvlagging
      - alert: DSVBrokersOutOfSync
        expr: group by (job, cluster) (dsv_log_brokers_out_of_sync > 0)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'A Kafka broker is off or behind. Writes may stop if one more is.'
          runbook_url: https://github.com/dsvault/dsv/blob/main/docs/reference/alerts.md#dsvbrokersoutofsync
      - alert: DSVBrokerDiskLow
        expr: group by (job, cluster) (dsv_finding{id="broker-disk-low"} == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The disk of a Kafka broker fills up, and dsvctl status names it. A broker stops when its disk is full.'
          runbook_url: https://github.com/dsvault/dsv/blob/main/docs/reference/alerts.md#dsvbrokerdisklow
      - alert: DSVDiskLow
        expr: min by (job, cluster, instance) (dsv_disk_free_bytes >= 0 and dsv_disk_free_bytes < 2 * dsv_disk_floor_bytes)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has {{ $value | humanize1024 }}B free, or has lost its store.'
          runbook_url: https://github.com/dsvault/dsv/blob/main/docs/reference/alerts.md#dsvdisklow
      - alert: DSVDiskFillsUp
        expr: min by (job, cluster, instance) (predict_linear(dsv_disk_free_bytes[6h], 86400) < dsv_disk_floor_bytes and dsv_disk_free_bytes >= 2 * dsv_disk_floor_bytes)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'At the pace of the last hours, {{ $labels.instance }} has no room for writes within a day.'
          runbook_url: https://github.com/dsvault/dsv/blob/main/docs/reference/alerts.md#dsvdiskfillsup
      - alert: DSVSecretsExpireSoon
        expr: max by (job, cluster) (dsv_secrets_expiring{within="7d"} > 0)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Secrets expire or are due within a week, or are overdue: {{ $value }}.'
          runbook_url: https://github.com/dsvault/dsv/blob/main/docs/reference/alerts.md#dsvsecretsexpiresoon
      - alert: DSVTokensExpireSoon
        expr: max by (job, cluster) (dsv_tokens_expiring{within="7d"} > 0)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Tokens expire within a week: {{ $value }}. dsvctl status names them.'
          runbook_url: https://github.com/dsvault/dsv/blob/main/docs/reference/alerts.md#dsvtokensexpiresoon
      - alert: DSVAuditDropping
        expr: max by (job, cluster, instance) (dsv_audit_dropping == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has dropped audit records before their time.'
          runbook_url: https://github.com/dsvault/dsv/blob/main/docs/reference/alerts.md#dsvauditdropping
      - alert: DSVAuditCheckFailed
        expr: group by (job, cluster) (dsv_finding{id="audit-check-failed"} == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The daily check has found audit records changed or missing.'
          runbook_url: https://github.com/dsvault/dsv/blob/main/docs/reference/alerts.md#dsvauditcheckfailed
      - alert: DSVBackupOld
        expr: group by (job, cluster) (dsv_finding{id="backup-old"} == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'No recent set of backups can be restored.'
          runbook_url: https://github.com/dsvault/dsv/blob/main/docs/reference/alerts.md#dsvbackupold
      - alert: DSVIssuerKeys
        expr: max by (job, cluster, instance) (dsv_login_issuers_failing > 0)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot get the keys of an issuer, so logins may fail.'
          runbook_url: https://github.com/dsvault/dsv/blob/main/docs/reference/alerts.md#dsvissuerkeys
