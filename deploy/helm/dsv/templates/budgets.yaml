{{- /*
The budgets let a drain empty one machine at a time: docs/decisions/0029 says why they are cut this way.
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
{{- $machines := sub (add (len $v.nodes) (len $v.keepers.targets)) (len $sharing) }}
---
# This budget has one pod of each machine: the nodes, and the keepers that have a machine of their own.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $v.cluster.name }}
  labels: {{ toJson $all }}
spec:
  minAvailable: {{ sub $machines $spare }}
  selector:
    matchLabels: {{ toJson $all }}
    {{- if $sharing }}
    matchExpressions: [{key: dsv/id, operator: NotIn, values: {{ toJson $sharing }}}]
    {{- end }}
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
