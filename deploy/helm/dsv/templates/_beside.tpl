{{- /* dsv.checkBeside takes the root. It fails unless keeper.beside keeps the keepers apart, and in their zones. */}}
{{- define "dsv.checkBeside" }}
  {{- $v := .Values }}
  {{- $beside := default dict $v.keeper.beside }}
  {{- $nodes := list }}
  {{- range $v.nodes }}{{ $nodes = append $nodes .id }}{{ end }}
  {{- $keepers := list }}
  {{- range $v.keepers.targets }}{{ $keepers = append $keepers .id }}{{ end }}
  {{- $zoneOf := dict }}
  {{- range $zone, $ids := $v.zones }}
    {{- range $ids }}{{ $_ := set $zoneOf . $zone }}{{ end }}
  {{- end }}

  {{- $keeperOf := dict }}
  {{- range $keeper, $node := $beside }}
    {{- if not (has $keeper $keepers) }}
      {{- fail (printf "keeper.beside.%s: cluster.yaml has no keeper of this id" $keeper) }}
    {{- end }}
    {{- if $node }}
      {{- if not (has $node $nodes) }}
        {{- fail (printf "keeper.beside.%s: cluster.yaml has no node %s. Name a node whose machine has never run another keeper" $keeper $node) }}
      {{- end }}
      {{- with get $keeperOf $node }}
        {{- fail (printf "keeper.beside puts both %s and %s beside %s. Keepers must not share a machine, since together they can unseal nodes" . $keeper $node) }}
      {{- end }}
      {{- $_ := set $keeperOf $node $keeper }}
      {{- if ne (get $zoneOf $keeper) (get $zoneOf $node) }}
        {{- fail (printf "keeper.beside.%s: cluster.yaml has this keeper in the zone %q, but %s in %q. Name a node of the keeper's zone, or correct the zones" $keeper (get $zoneOf $keeper) $node (get $zoneOf $node)) }}
      {{- end }}
    {{- end }}
  {{- end }}

  {{- /* Forgotten values would show only at the keeper's next restart, when no machine has its label. */}}
  {{- $label := print "node-restriction.kubernetes.io/dsv-" $v.cluster.name }}
  {{- range $keeper := $keepers }}
    {{- if not (hasKey $beside $keeper) }}
      {{- $installed := lookup "apps/v1" "StatefulSet" $.Release.Namespace (printf "%s-%s" $v.cluster.name $keeper) }}
      {{- $machine := dig "spec" "template" "spec" "nodeSelector" $label $keeper $installed }}
      {{- if ne $machine $keeper }}
        {{- fail (printf "%s runs beside %s, but keeper.beside lacks it. Pass your values again, or set keeper.beside.%s to \"\" to give it a machine of its own" $keeper $machine $keeper) }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
