{{- $v := .Values }}
{{- if and $v.rotation.secret $v.cluster }}
{{- if and $v.rotation.fingerprint (not $v.rotation.gatewayTokenFile) }}
  {{- fail "rotation.fingerprint needs rotation.gatewayTokenFile, because only an ordinary token with the audit right finds those who still use a password" }}
{{- end }}
{{- /* With the labels of a member, these pods would count in their disruption budget. */}}
{{- $labels := dict "app.kubernetes.io/name" "dsv-rotate" "app.kubernetes.io/instance" $v.cluster.name }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ printf "%s-rotate" $v.cluster.name }}
  labels: {{ toJson $labels }}
spec:
  schedule: {{ toJson $v.rotation.schedule }}
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      activeDeadlineSeconds: 1800
      backoffLimit: 0 # The next pass finishes what this one leaves.
      template:
        metadata:
          labels: {{ toJson $labels }}
        spec:
          restartPolicy: Never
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
            - name: rotate
              image: {{ $v.rotation.image | default (include "dsv.image" $) | toJson }}
              command: [dsvctl]
              args: [rotate, /etc/dsv-rotate/rotate.yaml]
              resources: {{ toJson $v.rotation.resources }}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              env:
                - {name: DSV_ADDR, value: {{ include "dsv.addresses" . | toJson }}}
                - {name: DSV_CA, value: /etc/dsv-rotate/ca.crt}
                - {name: DSV_TOKEN, valueFrom: {secretKeyRef: {name: {{ toJson $v.rotation.secret }}, key: token}}}
                {{- with $v.rotation.fingerprint }}
                - {name: DSV_FINGERPRINT, value: {{ toJson . }}}
                {{- end }}
                {{- with $v.rotation.gatewayTokenFile }}
                - {name: DSV_GATEWAY_TOKEN_FILE, value: {{ printf "/etc/dsv-rotate/%s" . | toJson }}}
                {{- end }}
              volumeMounts:
                - {name: files, mountPath: /etc/dsv-rotate, readOnly: true}
          volumes:
            - name: files
              secret: {secretName: {{ toJson $v.rotation.secret }}, defaultMode: 288} # 0440
{{- end }}
