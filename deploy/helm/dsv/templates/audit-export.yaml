{{- $v := .Values }}
{{- if and $v.auditExport.secret $v.cluster }}
{{- $name := printf "%s-audit-export" $v.cluster.name }}
{{- /* With the labels of a member, this pod would count in their disruption budget. */}}
{{- $labels := dict "app.kubernetes.io/name" "dsv-audit-export" "app.kubernetes.io/instance" $v.cluster.name }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ toJson $labels }}
spec:
  serviceName: {{ $name }}
  replicas: 1
  selector:
    matchLabels: {{ toJson $labels }}
  template:
    metadata:
      labels: {{ toJson $labels }}
    spec:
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
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: export
          image: {{ include "dsv.image" $ | toJson }}
          command: [dsvctl]
          args: [audit, export, --follow, --format, {{ $v.auditExport.format }}, --cursor, /var/lib/dsv/cursor.json]
          resources: {{ toJson $v.auditExport.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          env:
            - {name: DSV_ADDR, value: {{ include "dsv.addresses" . | toJson }}}
            - {name: DSV_CA, value: /etc/dsv/ca.crt}
            - {name: DSV_TOKEN, valueFrom: {secretKeyRef: {name: {{ toJson $v.auditExport.secret }}, key: token}}}
          volumeMounts:
            - {name: credentials, mountPath: /etc/dsv, readOnly: true}
            - {name: cursor, mountPath: /var/lib/dsv}
      volumes:
        - name: credentials
          secret: {secretName: {{ toJson $v.auditExport.secret }}, items: [{key: ca.crt, path: ca.crt}]}
  volumeClaimTemplates:
    - metadata: {name: cursor}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 1Gi}}
        {{- with $v.auditExport.storageClass }}
        storageClassName: {{ toJson . }}
        {{- end }}
{{- end }}
