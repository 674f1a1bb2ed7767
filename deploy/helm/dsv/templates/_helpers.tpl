{{- /* dsv.shares takes the root and a node. It is "true" if that node's certificate names the Service of all nodes. */}}
{{- define "dsv.shares" }}
  {{- $root := first . }}
  {{- $service := printf "%s.%s.svc." $root.Values.cluster.name $root.Release.Namespace }}
  {{- $found := false }}
  {{- range (last .).names }}
    {{- $found = or $found (hasPrefix $service (print . ".")) }}
  {{- end }}
  {{- $found }}
{{- end }}

{{- /* dsv.addresses takes the root. It is the DSV_ADDR of a client in the cluster. */}}
{{- define "dsv.addresses" }}
  {{- $addresses := list }}
  {{- range .Values.nodes }}
    {{- $addresses = append $addresses (printf "https://%s:%v" .host .ports.api) }}
  {{- end }}
  {{- join "," $addresses }}
{{- end }}
