{{- $v := .Values }}
{{- if and $v.backup $v.cluster }}
{{- /* With the labels of a member, these pods would count in their disruption budget. */}}
{{- $labels := dict "app.kubernetes.io/name" "dsv-backup" "app.kubernetes.io/instance" $v.cluster.name }}
{{- $ids := list }}
{{- range $v.nodes }}{{ $ids = append $ids .id }}{{ end }}
{{- $buckets := dict }}
{{- range $id, $job := $v.backup.nodes }}
{{- if not (has $id $ids) }}{{ fail (printf "backup.nodes has %s, which is no node of the cluster" $id) }}{{ end }}
{{- $bucket := (urlParse $job.out).host }}
{{- $_ := set $buckets $bucket (add1 (get $buckets $bucket | default 0)) }}
{{- end }}
{{- /* These are the rules of dsvctl init. Jobs that run already have to go on, and get a finding in the status instead. */}}
{{- $needed := add (sub (len $ids) $v.quorum.n) $v.quorum.k }}
{{- $spare := sub (len $v.backup.nodes) $needed }}
{{- $fault := "" }}
{{- if and (lt $spare 1) (lt (len $v.backup.nodes) (len $ids)) }}
{{- $fault = printf "has %d nodes, and a restore needs the backups of %d, so one lost bucket is too many" (len $v.backup.nodes) $needed }}
{{- end }}
{{- range $bucket, $count := $buckets }}
{{- if or (ge $count (int64 $v.quorum.k)) (gt $count (max $spare 1)) }}
{{- $fault = printf "puts the backups of %d nodes into the bucket %s" $count $bucket }}
{{- end }}
{{- end }}
{{- range $id, $job := $v.backup.nodes }}
{{- $name := printf "%s-backup-%s" $v.cluster.name $id }}
{{- if and $fault (not (lookup "batch/v1" "CronJob" $.Release.Namespace $name)) }}
{{- fail (printf "backup.nodes %s: give each node a bucket of its own" $fault) }}
{{- end }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}
  labels: {{ toJson $labels }}
spec:
  schedule: {{ $v.backup.schedule | default "*/5 * * * *" | toJson }}
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      activeDeadlineSeconds: 7200
      backoffLimit: 3
      template:
        metadata:
          labels: {{ toJson $labels }}
        spec:
          restartPolicy: Never
          {{- with $job.serviceAccountName }}
          serviceAccountName: {{ toJson . }}
          {{- end }}
          automountServiceAccountToken: false
          enableServiceLinks: false
          priorityClassName: {{ toJson $v.priorityClassName }}
          imagePullSecrets: {{ toJson $v.imagePullSecrets }}
          tolerations: {{ toJson $v.tolerations }}
          securityContext:
            runAsNonRoot: true
            runAsUser: 1000
            runAsGroup: 1000
            fsGroup: 1000
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: backup
              image: {{ include "dsv.image" $ | toJson }}
              command: [dsvctl]
              args: [backup, {{ toJson $id }}, --job, {{ empty $v.backup.schedule | ternary "due" "now" }}, --out, {{ toJson $job.out }}, --cluster, /etc/dsv/cluster.yaml]
              resources: {{ toJson $v.backup.resources }}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              env:
                - {name: DSV_TOKEN, valueFrom: {secretKeyRef: {name: {{ toJson $v.backup.secret }}, key: token}}}
                {{- if $job.caSecret }}
                - {name: SSL_CERT_DIR, value: /etc/dsv-s3-ca}
                {{- end }}
              envFrom:
                - secretRef: {name: {{ toJson $job.envSecret }}}
              volumeMounts:
                - {name: cluster, mountPath: /etc/dsv, readOnly: true}
                {{- if $job.caSecret }}
                - {name: s3-ca, mountPath: /etc/dsv-s3-ca, readOnly: true}
                {{- end }}
          volumes:
            - name: cluster
              secret: {secretName: {{ toJson $v.backup.secret }}, items: [{key: cluster.yaml, path: cluster.yaml}]}
            {{- with $job.caSecret }}
            - name: s3-ca
              secret: {secretName: {{ toJson . }}, items: [{key: ca.crt, path: ca.crt}]}
            {{- end }}
{{- end }}
{{- end }}
