# promtool test rules alerts_test.yml
#
# Each case lists all alerts that fire, and how often, shortly before its time and after it. A value is one minute.
rule_files: [alerts.yml]
tests:
  - name: nothing is scraped
    interval: 1m
    input_series: []
    promql_expr_test:
      - &firing {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 4m, exp_samples: []}
      - {<<: *firing, eval_time: 6m, exp_samples: [{labels: '{alertname="DSVNotScraped"}', value: 1}]}
  - name: a restart of a node wakes nobody
    interval: 1m
    input_series:
      - &up1 {series: 'up{job="dsv", instance="n1"}', values: 1x120}
      - &up2 {series: 'up{job="dsv", instance="n3"}', values: 1x120}
      - &healthy1 {series: 'dsv_cluster_state{job="dsv", instance="n1", state="healthy"}', values: 1x120}
      - &healthy2 {series: 'dsv_cluster_state{job="dsv", instance="n3", state="healthy"}', values: 1x120}
      - {series: 'up{job="dsv", instance="n2"}', values: 1 0 0 0 1x20}
      - {series: 'dsv_cluster_state{job="dsv", instance="n2", state="healthy"}', values: 1 stale _ _ 1x20}
    promql_expr_test:
      - {<<: *firing, eval_time: 3m, exp_samples: []}
      - {<<: *firing, eval_time: 7m, exp_samples: []}
  - name: one node stays down
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'up{job="dsv", instance="n2"}', values: 0x20}
    promql_expr_test:
      - {<<: *firing, eval_time: 4m, exp_samples: []}
      - {<<: *firing, eval_time: 6m, exp_samples: [{labels: '{alertname="DSVNodeDown"}', value: 1}]}
  - name: all are down, which is one alert
    interval: 1m
    input_series:
      - {series: 'up{job="dsv", instance="n1"}', values: 0x20}
      - {series: 'up{job="dsv", instance="n2"}', values: 0x20}
    promql_expr_test:
      - {<<: *firing, eval_time: 0m, exp_samples: []}
      - {<<: *firing, eval_time: 10m, exp_samples: [{labels: '{alertname="DSVDown"}', value: 1}]}
  - name: one cluster is down, and another is not
    interval: 1m
    input_series:
      - {series: 'up{job="dsv", instance="a", cluster="a"}', values: 0x20}
      - *up1
      - *up2
      - *healthy1
      - *healthy2
    promql_expr_test:
      - {<<: *firing, eval_time: 10m, exp_samples: [{labels: '{alertname="DSVDown"}', value: 1}]}
  - name: a node tells no state
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy2
    promql_expr_test:
      - {<<: *firing, eval_time: 4m, exp_samples: []}
      - {<<: *firing, eval_time: 6m, exp_samples: [{labels: '{alertname="DSVNoStatus"}', value: 1}]}
  - name: one node of three says unavailable, then two
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_cluster_state{job="dsv", instance="n1", state="unavailable"}', values: 1x20}
      - {series: 'dsv_cluster_state{job="dsv", instance="n2", state="unavailable"}', values: 0x9 1x10}
      - {series: 'dsv_cluster_state{job="dsv", instance="n3", state="unavailable"}', values: 0x20}
    promql_expr_test:
      - {<<: *firing, eval_time: 9m, exp_samples: []}
      - {<<: *firing, eval_time: 12m, exp_samples: [{labels: '{alertname="DSVUnavailable"}', value: 1}]}
  - name: one node of three says read-only, then two
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_cluster_state{job="dsv", instance="n1", state="read-only"}', values: 1x20}
      - {series: 'dsv_cluster_state{job="dsv", instance="n2", state="read-only"}', values: 0x9 1x10}
      - {series: 'dsv_cluster_state{job="dsv", instance="n3", state="read-only"}', values: 0x20}
    promql_expr_test:
      - {<<: *firing, eval_time: 11m, exp_samples: []}
      - {<<: *firing, eval_time: 13m, exp_samples: [{labels: '{alertname="DSVReadOnly"}', value: 1}]}
  - name: one node of three lacks the log, then two
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_log_available{job="dsv", instance="n1"}', values: 0x20}
      - {series: 'dsv_log_available{job="dsv", instance="n2"}', values: 1x9 0x10}
      - {series: 'dsv_log_available{job="dsv", instance="n3"}', values: 1x20}
    promql_expr_test:
      - {<<: *firing, eval_time: 11m, exp_samples: []}
      - {<<: *firing, eval_time: 13m, exp_samples: [{labels: '{alertname="DSVLogUnavailable"}', value: 1}]}
  - name: the margin falls to 1, then to 0
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_cluster_margin{job="dsv", instance="n1"}', values: 1x9 0x10}
      - {series: 'dsv_cluster_margin{job="dsv", instance="n2"}', values: 1x9 0x10}
      - {series: 'dsv_cluster_margin{job="dsv", instance="n3"}', values: 0x20}
    promql_expr_test:
      - {<<: *firing, eval_time: 14m, exp_samples: []}
      - {<<: *firing, eval_time: 16m, exp_samples: [{labels: '{alertname="DSVNoMargin"}', value: 1}]}
  - name: a keeper stays off
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_root_key_at_risk{job="dsv", instance="n1"}', values: 0 1x20}
    promql_expr_test:
      - {<<: *firing, eval_time: 5m, exp_samples: []}
      - {<<: *firing, eval_time: 7m, exp_samples: [{labels: '{alertname="DSVKeyAtRisk"}', value: 1}]}
  - name: a keeper has a foreign share
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_keeper_alarms{job="dsv", instance="n1"}', values: 0 0 1x20}
    promql_expr_test:
      - {<<: *firing, eval_time: 1m, exp_samples: []}
      - {<<: *firing, eval_time: 2m, exp_samples: [{labels: '{alertname="DSVKeeperAlarm"}', value: 1}]}
  - name: the log is damaged
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_log_damaged{job="dsv", instance="n1"}', values: 0 1x20}
    promql_expr_test:
      - {<<: *firing, eval_time: 2m, exp_samples: []}
      - {<<: *firing, eval_time: 4m, exp_samples: [{labels: '{alertname="DSVLogDamaged"}', value: 1}]}
  - name: the retention is changed
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_log_misconfigured{job="dsv", instance="n1"}', values: 0 1x20}
    promql_expr_test:
      - {<<: *firing, eval_time: 1m, exp_samples: []}
      - {<<: *firing, eval_time: 3m, exp_samples: [{labels: '{alertname="DSVLogMisconfigured"}', value: 1}]}
  - name: an alarm stays
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_cluster_alarms{job="dsv", instance="n1"}', values: 0 1x20}
    promql_expr_test:
      - {<<: *firing, eval_time: 5m, exp_samples: []}
      - {<<: *firing, eval_time: 7m, exp_samples: [{labels: '{alertname="DSVAlarm"}', value: 1}]}
  - name: a warning stays
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_cluster_warnings{job="dsv", instance="n1"}', values: 0 1x40}
    promql_expr_test:
      - {<<: *firing, eval_time: 30m, exp_samples: []}
      - {<<: *firing, eval_time: 32m, exp_samples: [{labels: '{alertname="DSVWarning"}', value: 1}]}
  - name: holes stay
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_missing_shards{job="dsv", instance="n1"}', values: 0 7x40}
    promql_expr_test:
      - {<<: *firing, eval_time: 30m, exp_samples: []}
      - {<<: *firing, eval_time: 32m, exp_samples: [{labels: '{alertname="DSVMissingShards"}', value: 1}]}
  - name: a node falls behind
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_log_lag_records{job="dsv", instance="n1"}', values: 50x9 5000x20}
    promql_expr_test:
      - {<<: *firing, eval_time: 14m, exp_samples: []}
      - {<<: *firing, eval_time: 16m, exp_samples: [{labels: '{alertname="DSVLagging"}', value: 1}]}
  - name: a broker stays off
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_log_brokers_out_of_sync{job="dsv", instance="n1"}', values: 0 1x20}
    promql_expr_test:
      - {<<: *firing, eval_time: 10m, exp_samples: []}
      - {<<: *firing, eval_time: 12m, exp_samples: [{labels: '{alertname="DSVBrokersOutOfSync"}', value: 1}]}
  - name: a certificate has seven days left in the tenth minute
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_certificate_end_timestamp_seconds{job="dsv", instance="n1"}', values: 605400x30}
    promql_expr_test:
      - {<<: *firing, eval_time: 14m, exp_samples: []}
      - {<<: *firing, eval_time: 17m, exp_samples: [{labels: '{alertname="DSVCertificateEnds"}', value: 1}]}
  - name: one node does not say healthy
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_cluster_state{job="dsv", instance="n2", state="healthy"}', values: 0x20}
    promql_expr_test:
      - {<<: *firing, eval_time: 14m, exp_samples: []}
      - {<<: *firing, eval_time: 16m, exp_samples: [{labels: '{alertname="DSVNotHealthy"}', value: 1}]}
  - name: requests for secrets fail at one node, and only probes at another
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_http_request_duration_seconds_count{job="dsv", instance="n1", route="/v1/ns/{ns}/env", code="200"}', values: 0+90x30}
      - {series: 'dsv_http_request_duration_seconds_count{job="dsv", instance="n1", route="/v1/ns/{ns}/env", code="503"}', values: 0+10x30}
      - {series: 'dsv_http_request_duration_seconds_count{job="dsv", instance="n2", route="/v1/ns/{ns}/env", code="404"}', values: 0+90x30}
      - {series: 'dsv_http_request_duration_seconds_count{job="dsv", instance="n2", route="/readyz", code="503"}', values: 0+90x30}
    promql_expr_test:
      - {<<: *firing, eval_time: 9m, exp_samples: []}
      - {<<: *firing, eval_time: 12m, exp_samples: [{labels: '{alertname="DSVRequestsFail"}', value: 1}]}
  - name: requests of Vault's clients fail
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_http_request_duration_seconds_count{job="dsv", instance="n1", route="/v1/{mount}/data/*", code="503"}', values: 0+10x30}
      - {series: 'dsv_http_request_duration_seconds_count{job="dsv", instance="n2", route="/v1/{mount}/*", code="503"}', values: 0+10x30}
    promql_expr_test:
      - {<<: *firing, eval_time: 12m, exp_samples: [{labels: '{alertname="DSVRequestsFail"}', value: 2}]}
  - name: logins fail among many reads that work
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_http_request_duration_seconds_count{job="dsv", instance="n1", route="/v1/ns/{ns}/env", code="200"}', values: 0+900x30}
      - {series: 'dsv_http_request_duration_seconds_count{job="dsv", instance="n1", route="/v1/login", code="503"}', values: 0+2x30}
      - {series: 'dsv_http_request_duration_seconds_count{job="dsv", instance="n2", route="/v1/auth/*/login", code="503"}', values: 0+2x30}
    promql_expr_test:
      - {<<: *firing, eval_time: 12m, exp_samples: [{labels: '{alertname="DSVRequestsFail"}', value: 2}]}
  - name: a disk is low, and the room of another is unknown
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_disk_free_bytes{job="dsv", instance="n1"}', values: 900x20}
      - {series: 'dsv_disk_free_bytes{job="dsv", instance="n2"}', values: -1x20}
      - {series: 'dsv_disk_free_bytes{job="dsv", instance="n3"}', values: 5000x20}
      - {series: 'dsv_disk_floor_bytes{job="dsv", instance="n1"}', values: 500x20}
      - {series: 'dsv_disk_floor_bytes{job="dsv", instance="n2"}', values: 500x20}
      - {series: 'dsv_disk_floor_bytes{job="dsv", instance="n3"}', values: 500x20}
    promql_expr_test:
      - {<<: *firing, eval_time: 4m, exp_samples: []}
      - {<<: *firing, eval_time: 6m, exp_samples: [{labels: '{alertname="DSVDiskLow"}', value: 1}]}
  - name: one disk is full in 16 hours, and another in a week
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_disk_free_bytes{job="dsv", instance="n1"}', values: 100000-100x120}
      - {series: 'dsv_disk_free_bytes{job="dsv", instance="n2"}', values: 100000-10x120}
      - {series: 'dsv_disk_floor_bytes{job="dsv", instance="n1"}', values: 500x120}
      - {series: 'dsv_disk_floor_bytes{job="dsv", instance="n2"}', values: 500x120}
    promql_expr_test:
      - {<<: *firing, eval_time: 55m, exp_samples: []}
      - {<<: *firing, eval_time: 70m, exp_samples: [{labels: '{alertname="DSVDiskFillsUp"}', value: 1}]}
  - name: n3 lies that all is well
    interval: 1m
    input_series:
      - *up1
      - *up2
      - {series: 'dsv_cluster_state{job="dsv", instance="n1", state="healthy"}', values: 0x20}
      - {series: 'dsv_cluster_state{job="dsv", instance="n1", state="unavailable"}', values: 1x20}
      - {series: 'dsv_root_key_at_risk{job="dsv", instance="n1"}', values: 1x20}
      - {series: 'dsv_log_available{job="dsv", instance="n1"}', values: 0x20}
      - {series: 'dsv_keeper_alarms{job="dsv", instance="n1"}', values: 1x20}
      - {series: 'dsv_cluster_state{job="dsv", instance="n3", state="healthy"}', values: -1x20}
      - {series: 'dsv_cluster_state{job="dsv", instance="n3", state="unavailable"}', values: -9x20}
      - {series: 'dsv_root_key_at_risk{job="dsv", instance="n3"}', values: 2x20}
      - {series: 'dsv_log_available{job="dsv", instance="n3", x="1"}', values: 1x20}
      - {series: 'dsv_log_available{job="dsv", instance="n3", x="2"}', values: 1x20}
      - {series: 'dsv_keeper_alarms{job="dsv", instance="n3", severity="1"}', values: 1x20}
      - {series: 'dsv_keeper_alarms{job="dsv", instance="n3", severity="2"}', values: 1x20}
    promql_expr_test:
      - {<<: *firing, eval_time: 17m, exp_samples: [{labels: '{alertname="DSVUnavailable"}', value: 1},
          {labels: '{alertname="DSVNotHealthy"}', value: 1},
          {labels: '{alertname="DSVKeyAtRisk"}', value: 1},
          {labels: '{alertname="DSVLogUnavailable"}', value: 1},
          {labels: '{alertname="DSVKeeperAlarm"}', value: 2}]}
  - name: n2 lies that nothing can be read
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_cluster_state{job="dsv", instance="n2", state="unavailable", x="0"}', values: 9x20}
      - {series: 'dsv_cluster_state{job="dsv", instance="n2", state="unavailable", x="1"}', values: 1x20}
      - {series: 'dsv_cluster_state{job="dsv", instance="n2", state="unavailable", x="2"}', values: 1x20}
    promql_expr_test:
      - {<<: *firing, eval_time: 17m, exp_samples: []}
  - name: only one node answers, and lies
    interval: 1m
    input_series:
      - *up1
      - *healthy1
      - {series: 'up{job="dsv", instance="n2"}', values: 0x20}
    promql_expr_test:
      - {<<: *firing, eval_time: 17m, exp_samples: [{labels: '{alertname="DSVDown"}', value: 1}]}
  - name: the state changes each minute between read-only and unavailable
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_cluster_state{job="dsv", instance="n1", state="read-only"}', values: 1 0 1 0 1 0 1 0}
      - {series: 'dsv_cluster_state{job="dsv", instance="n1", state="unavailable"}', values: 0 1 0 1 0 1 0 1}
      - {series: 'dsv_cluster_margin{job="dsv", instance="n1"}', values: 0 -1 0 -1 0 -1 0 -1}
    promql_expr_test:
      - {<<: *firing, eval_time: 4m, exp_samples: []}
      - {<<: *firing, eval_time: 7m, exp_samples: [{labels: '{alertname="DSVImpaired"}', value: 1}, {labels: '{alertname="DSVNoMargin"}', value: 1}]}
  - name: a node tells the others that its key is at risk
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_cluster_state{job="dsv", instance="n1", state="key-at-risk"}', values: 1x10}
    promql_expr_test:
      - {<<: *firing, eval_time: 4m, exp_samples: []}
      - {<<: *firing, eval_time: 7m, exp_samples: [{labels: '{alertname="DSVImpaired"}', value: 1}]}
  - name: the state is better for one minute in five
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_cluster_state{job="dsv", instance="n1", state="key-at-risk"}', values: 1 1 1 1 0 1 1 1 1 0 1 1}
    promql_expr_test:
      - {<<: *firing, eval_time: 6m, exp_samples: []}
      - {<<: *firing, eval_time: 10m, exp_samples: [{labels: '{alertname="DSVImpaired"}', value: 1}]}
  - name: all nodes count the same expiring secrets
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_secrets_expiring{job="dsv", instance="n1", within="7d"}', values: 0x4 2x20}
      - {series: 'dsv_secrets_expiring{job="dsv", instance="n2", within="7d"}', values: 0x4 2x20}
      - {series: 'dsv_secrets_expiring{job="dsv", instance="n1", within="30d"}', values: 2x25}
    promql_expr_test:
      - {<<: *firing, eval_time: 18m, exp_samples: []}
      - {<<: *firing, eval_time: 22m, exp_samples: [{labels: '{alertname="DSVSecretsExpireSoon"}', value: 1}]}
  - name: a token expires soon, and is then revoked
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_tokens_expiring{job="dsv", instance="n1", within="7d"}', values: 0x4 1x18 0x2}
      - {series: 'dsv_tokens_expiring{job="dsv", instance="n2", within="7d"}', values: 0x4 1x18 0x2}
      - {series: 'dsv_tokens_expiring{job="dsv", instance="n1", within="30d"}', values: 2x26}
    promql_expr_test:
      - {<<: *firing, eval_time: 18m, exp_samples: []}
      - {<<: *firing, eval_time: 22m, exp_samples: [{labels: '{alertname="DSVTokensExpireSoon"}', value: 1}]}
      - {<<: *firing, eval_time: 25m, exp_samples: []}
  - name: the audit log of one node is full
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_audit_dropping{job="dsv", instance="n1"}', values: 0x4 1x20}
    promql_expr_test:
      - {<<: *firing, eval_time: 8m, exp_samples: []}
      - {<<: *firing, eval_time: 12m, exp_samples: [{labels: '{alertname="DSVAuditDropping"}', value: 1}]}
  - name: the disk of a broker fills up
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_finding{job="dsv", instance="n1", id="broker-disk-low", severity="warning"}', values: 1x20}
    promql_expr_test:
      - {<<: *firing, eval_time: 4m, exp_samples: []}
      - {<<: *firing, eval_time: 6m, exp_samples: [{labels: '{alertname="DSVBrokerDiskLow"}', value: 1}]}

  - name: the daily check finds changed audit records
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_finding{job="dsv", instance="n1", id="audit-check-failed", severity="warning"}', values: 1x20}
    promql_expr_test:
      - {<<: *firing, eval_time: 4m, exp_samples: []}
      - {<<: *firing, eval_time: 6m, exp_samples: [{labels: '{alertname="DSVAuditCheckFailed"}', value: 1}]}
  - name: backups have stopped
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_finding{job="dsv", instance="n1", id="backup-old", severity="warning"}', values: 1x20}
    promql_expr_test:
      - {<<: *firing, eval_time: 4m, exp_samples: []}
      - {<<: *firing, eval_time: 6m, exp_samples: [{labels: '{alertname="DSVBackupOld"}', value: 1}]}
  - name: an issuer does not answer
    interval: 1m
    input_series:
      - *up1
      - *up2
      - *healthy1
      - *healthy2
      - {series: 'dsv_login_issuers_failing{job="dsv", instance="n1"}', values: 1x20}
    promql_expr_test:
      - {<<: *firing, eval_time: 9m, exp_samples: []}
      - {<<: *firing, eval_time: 11m, exp_samples: [{labels: '{alertname="DSVIssuerKeys"}', value: 1}]}
