# Alertmanager's settings for DSV, so that one cause pages once. Give the receiver your pager, or copy inhibit_rules
# into the file that you have.
#
# An outage mutes the alerts that follow from it, and they are sent if they outlast it. No warning mutes a critical
# alert, and nothing mutes one about keeper alarms, certificates, changed topics, the audit log or backups.
route:
  receiver: dsv
  group_by: [job, cluster, alertname]
receivers:
  - name: dsv

inhibit_rules:
  # Each of these outages mutes the lesser ones.
  - source_matchers: ['alertname="DSVDown"']
    target_matchers: ['alertname=~"DSV(Unavailable|LogUnavailable|ReadOnly)"']
    equal: [job, cluster]
  - source_matchers: ['alertname="DSVUnavailable"']
    target_matchers: ['alertname=~"DSV(LogUnavailable|ReadOnly)"']
    equal: [job, cluster]
  - source_matchers: ['alertname="DSVLogUnavailable"']
    target_matchers: ['alertname="DSVReadOnly"']
    equal: [job, cluster]
  # Reads or writes fail.
  - source_matchers: ['alertname=~"DSV(Down|Unavailable|LogUnavailable|ReadOnly)"']
    target_matchers: ['alertname=~"DSV(NoMargin|KeyAtRisk|Impaired|Alarm|RequestsFail|NodeDown|NoStatus|MissingShards|Lagging|BrokersOutOfSync|DiskLow|Warning)"']
    equal: [job, cluster]
  # A machine is down or cut off, with its node, its keeper and its broker.
  - source_matchers: ['alertname=~"DSV(KeyAtRisk|NoMargin)"']
    target_matchers: ['alertname=~"DSV(NodeDown|BrokersOutOfSync|Warning)"']
    equal: [job, cluster]
  # These three say only that status shows something, which a more specific alert has said already.
  - source_matchers: ['alertname=~"DSV(KeeperAlarm|LogDamaged|LogMisconfigured)"']
    target_matchers: ['alertname="DSVAlarm"']
    equal: [job, cluster]
  - source_matchers: ['alertname=~"DSV(Down|Unavailable|LogUnavailable|ReadOnly|NoMargin|KeyAtRisk|Impaired|KeeperAlarm|LogDamaged|LogMisconfigured|Alarm|NodeDown|MissingShards|Lagging|DiskLow)"']
    target_matchers: ['alertname="DSVNotHealthy"']
    equal: [job, cluster]
  - source_matchers: ['alertname=~"DSV(CertificateEnds|BrokersOutOfSync|BrokerDiskLow|TokensExpireSoon|AuditDropping|AuditCheckFailed|BackupOld|IssuerKeys)"']
    target_matchers: ['alertname="DSVWarning"']
    equal: [job, cluster]
