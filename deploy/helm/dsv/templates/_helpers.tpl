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

{{- /*
dsv.image takes the root. A release's chart has its image in Chart.yaml and not in values.yaml,
because helm upgrade --reuse-values would keep the default of the release before.
*/}}
{{- define "dsv.image" }}
  {{- $image := .Values.image | default (index .Chart.Annotations "dsv/image") }}
  {{- required "image is missing: use the chart of a release, which names its image, or add --set image=NAME:TAG" $image }}
{{- end }}

{{- /*
dsv.keeperCommand takes the root. Only an image of the chart's own release is sure to have dsvkeeper. A keeper whose
program is missing would fail only at its next restart, which may be that of all keepers.
*/}}
{{- define "dsv.keeperCommand" }}
  {{- $tag := printf ":v?%s(@|$)" (regexQuoteMeta .Chart.AppVersion) }}
  {{- $ownRelease := or (not .Values.image) (regexMatch $tag (toString .Values.image)) }}
  {{- ternary "[dsvkeeper]" "[dsvnode, keeper]" $ownRelease }}
{{- end }}
