{{- $v := .Values }}
{{- if and $v.backup $v.cluster }}
{{- /* With the labels of a member, these pods would count in their disruption budget. */}}
{{- $labels := dict "app.kubernetes.io/name" "dsv-backup" "app.kubernetes.io/instance" $v.cluster.name }}
{{- $ids := list }}
{{- range $v.nodes }}{{ $ids = append $ids .id }}{{ end }}
{{- range $id, $job := $v.backup.nodes }}
{{- if not (has $id $ids) }}{{ fail (printf "backup.nodes has %s, which is no node of the cluster" $id) }}{{ end }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ printf "%s-backup-%s" $v.cluster.name $id }}
  labels: {{ toJson $labels }}
spec:
  schedule: {{ toJson $v.backup.schedule }}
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
              args: [backup, {{ toJson $id }}, --incremental, --out, {{ toJson $job.out }}, --cluster, /etc/dsv/cluster.yaml]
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
