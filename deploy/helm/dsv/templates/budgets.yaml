{{- /*
The budgets let a drain empty one machine at a time.

One budget has a pod of each machine, and allows one to be down even where n - w is larger. Otherwise a drain could
restart all keepers while a node waits for its machine, and that node would need the custodians. It uses minAvailable,
because maxUnavailable would not count a StatefulSet that is scaled to 0.

Keepers beside nodes have a second budget, or no drain of their machines would end. A pod can be in only one budget, so
these keepers can be evicted while another machine's node is down.
They have minAvailable, since maxUnavailable would not count a member that was stopped.
*/}}
{{- $v := .Values }}
{{- if and $v.nodes $v.keepers }}
{{- $all := dict "app.kubernetes.io/name" "dsv" "app.kubernetes.io/instance" $v.cluster.name }}
{{- $spare := min 1 (sub $v.quorum.n $v.quorum.w) (sub (len $v.keepers.targets) $v.keepers.threshold) }}
{{- $sharing := list }}
{{- range $keeper, $node := $v.keeper.beside }}
  {{- if $node }}{{ $sharing = append $sharing $keeper }}{{ end }}
{{- end }}
{{- $machines := list }}
{{- range concat $v.nodes $v.keepers.targets }}
  {{- if not (has .id $sharing) }}{{ $machines = append $machines .id }}{{ end }}
{{- end }}
---
# This budget has one pod of each machine: the nodes, and the keepers that have a machine of their own.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $v.cluster.name }}
  labels: {{ toJson $all }}
spec:
  minAvailable: {{ sub (len $machines) $spare }}
  selector:
    matchLabels: {{ toJson $all }}
    matchExpressions: [{key: dsv/id, operator: In, values: {{ toJson $machines }}}] # a former member may still run
{{- if $sharing }}
---
# A keeper beside a node must be able to leave with it, or no drain of their machine would end.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $v.cluster.name }}-keepers
  labels: {{ toJson $all }}
spec:
  minAvailable: {{ sub (len $sharing) $spare }}
  selector:
    matchLabels: {{ toJson $all }}
    matchExpressions: [{key: dsv/id, operator: In, values: {{ toJson $sharing }}}]
{{- end }}
{{- end }}
