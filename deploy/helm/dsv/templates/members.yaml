{{- /*
Each node and each keeper has a StatefulSet of its own. The pods of one set would share their Secrets, and the
configuration of three nodes gives every secret. One set would also reuse the name of a removed member.

- The update strategy is OnDelete, because restarting all pods at once would drop all root keys from memory.
- Helm and Argo CD never delete a member, because an old cluster.yaml or a rollback would take nodes and keepers away.
- Each member has a Service with a stable address, because a node resolves its own name once and announces that address.
- A label binds each member to a machine. Anti-affinity would let one machine get the keys of one member after another,
  and a kubelet cannot set a label under node-restriction.kubernetes.io. A keeper beside a node uses that node's label.
- /etc/machine-id has the pod's UID, because the machine's own file needs hostPath. So each new pod counts as another
  machine, which is the safe side.
- The chart creates no Secret, because Helm would keep a copy of all keys in its release history.
*/}}
{{- $v := .Values }}
{{- if not (and $v.config $v.nodes $v.keepers) }}
  {{- fail "config, nodes and keepers are missing: add -f DIR/cluster.yaml, where DIR is the directory of dsvctl init" }}
{{- end }}
{{- $cluster := $v.cluster.name }}
{{- $all := dict "app.kubernetes.io/name" "dsv" "app.kubernetes.io/instance" $cluster }}
{{- $keep := dict "helm.sh/resource-policy" "keep" "argocd.argoproj.io/sync-options" "Prune=false,Delete=false" }}
{{- $metrics := default dict $v.keeper.metrics }}
{{- $beside := default dict $v.keeper.beside }}
{{- include "dsv.checkBeside" . }}
{{- $members := list }}
{{- $stores := default dict $v.stores }}
{{- $strangers := keys $stores }}
{{- range $v.nodes }}
  {{- $strangers = without $strangers .id }}
  {{- $members = append $members (dict "role" "node" "id" .id "machine" .id "host" .host "ports" .ports "shared" (include "dsv.shares" (list $ .))) }}
{{- end }}
{{- range $strangers }}
  {{- fail (printf "stores.%s: cluster.yaml has no node of this id" .) }}
{{- end }}
{{- range $v.keepers.targets }}
  {{- $address := splitList ":" .address }}
  {{- $ports := dict "keeper" (last $address) }}
  {{- if $metrics.from }}{{ $_ := set $ports "metrics" $metrics.port }}{{ end }}
  {{- $members = append $members (dict "role" "keeper" "id" .id "machine" (get $beside .id | default .id) "host" (first $address) "ports" $ports) }}
{{- end }}
{{- $taken := dict }}
{{- range $m := $members }}
{{- $name := printf "%s-%s" $cluster $m.id }}
{{- $isNode := eq $m.role "node" }}
{{- $store := default dict (get $stores $m.id) }}
{{- $hasVolume := and $isNode (dig "volume" true $store) }}
{{- $host := printf "%s.%s.svc" $name $.Release.Namespace }}
{{- if or (hasKey $taken $name) (not (regexMatch "^[a-z][a-z0-9-]{0,50}[a-z0-9]$" $name)) }}
  {{- fail (printf "%s %s: Kubernetes cannot call it %s. That name must be its own, begin with a letter, end with no hyphen, and have 52 characters at most" $m.role $m.id $name) }}
{{- end }}
{{- $_ := set $taken $name true }}
{{- if not (hasPrefix (print $host ".") (print $m.host ".")) }}
  {{- fail (printf "%s %s has the host %s, but its Service will be %s: correct the topology, or the namespace after -n" $m.role $m.id $m.host $host) }}
{{- end }}
{{- $labels := merge (dict "dsv/id" $m.id "app.kubernetes.io/component" $m.role) $all }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{ toJson $labels }}
  annotations: {{ toJson $keep }}
spec:
  selector: {{ toJson $labels }}
  publishNotReadyAddresses: true # people and other nodes must reach a node that is sealed
  ports:
    {{- range $what, $port := $m.ports }}
    - {name: {{ $what }}, port: {{ $port }}}
    {{- end }}
    {{- if $isNode }}
    - {name: gossip-udp, port: {{ $m.ports.gossip }}, protocol: UDP}
    {{- end }}
---
apiVersion: v1
kind: ServiceAccount # it has no rights; SPIRE tells the pods apart by it
metadata:
  name: {{ $name }}
  labels: {{ toJson $labels }}
  annotations: {{ toJson (merge (dict) $keep (ternary (default dict $v.node.serviceAccountAnnotations) dict $isNode)) }}
automountServiceAccountToken: false
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ toJson $labels }}
  annotations: {{ toJson $keep }}
spec:
  serviceName: {{ $name }}
  replicas: 1
  updateStrategy: {type: OnDelete} # if all pods restarted at once, no process would have a root key any more
  selector:
    matchLabels: {{ toJson $labels }}
  template:
    metadata:
      labels: {{ toJson (merge (dict "dsv/shared" (default "false" $m.shared)) $labels) }}
    spec:
      serviceAccountName: {{ $name }}
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      priorityClassName: {{ toJson $v.priorityClassName }}
      imagePullSecrets: {{ toJson $v.imagePullSecrets }}
      {{- if not $v.insecureOneMachine }}
      nodeSelector: # a machine has one value of this label, and cannot set it by itself
        node-restriction.kubernetes.io/dsv-{{ $cluster }}: {{ toJson $m.machine }}
      {{- end }}
      tolerations: # a pod waits for its machine: Kubernetes would start no other meanwhile, and end this one when it is back
        - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute}
        - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute}
        {{- range $v.tolerations }}
        - {{ toJson . }}
        {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: {{ $m.role }}
          image: {{ include "dsv.image" $ | toJson }}
          resources: {{ toJson (get $v $m.role).resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          terminationMessagePolicy: FallbackToLogsOnError
          ports:
            {{- range $what, $port := $m.ports }}
            - {name: {{ $what }}, containerPort: {{ $port }}}
            {{- end }}
          {{- if $isNode }}
          args: [serve, --config, /etc/dsv/dsv.yaml]
          readinessProbe:
            httpGet: {scheme: HTTPS, port: api, path: "/readyz?for=read"} # a new pod may be open before the others have reached it
            periodSeconds: 2
            timeoutSeconds: 2
          livenessProbe:
            httpGet: {scheme: HTTPS, port: api, path: /livez}
            periodSeconds: 20
            timeoutSeconds: 10
            failureThreshold: 15
          {{- else }}
          command: {{ include "dsv.keeperCommand" $ }}
          args: [--listen, ":{{ $m.ports.keeper }}"]
          # It has no liveness probe, since each restart loses its shares.
          readinessProbe:
            tcpSocket: {port: keeper}
            initialDelaySeconds: 20 # the nodes give it their shares meanwhile, and the next pod waits for that
            periodSeconds: 5
          {{- end }}
          env:
            {{- if $isNode }}
            - {name: DSV_DATA_DIR, value: /var/lib/dsv/data}
            {{- end }}
            {{- with $store.driver }}
            # A node whose dsv.yaml names no server then refuses to start, and never keeps its shards in an emptyDir.
            - {name: DSV_STORE_DRIVER, value: {{ . }}}
            {{- end }}
            {{- if $v.spiffe.volume }}
            - {name: SPIFFE_ENDPOINT_SOCKET, value: {{ toJson (print "unix:///run/spiffe/" $v.spiffe.socket) }}}
            {{- end }}
            {{- if $isNode }}
            {{- range $v.node.env }}
            - {{ toJson . }}
            {{- end }}
            {{- else if $metrics.from }}
            - {name: DSV_KEEPER_METRICS_LISTEN, value: ":{{ $metrics.port }}"}
            {{- end }}
          volumeMounts:
            - {name: folder, mountPath: /etc/dsv, readOnly: true}
            {{- if $isNode }}
            - {name: data, mountPath: /var/lib/dsv}
            # In each new pod the node takes its volume for one from another machine, where the process before may still run.
            - {name: pod, mountPath: /etc/machine-id, subPath: uid, readOnly: true}
            {{- end }}
            {{- if $store.secret }}
            - {name: store, mountPath: /etc/dsv-store, readOnly: true}
            {{- end }}
            {{- if $v.spiffe.volume }}
            - {name: spiffe, mountPath: /run/spiffe, readOnly: true}
            {{- end }}
      volumes:
        - name: folder
          secret: {secretName: {{ $name }}, defaultMode: 288} # 0440
        {{- if $isNode }}
        - name: pod
          downwardAPI: {items: [{path: uid, fieldRef: {fieldPath: metadata.uid}}]}
        {{- end }}
        {{- if and $isNode (not $hasVolume) }}
        - {name: data, emptyDir: {}}
        {{- end }}
        {{- with $store.secret }}
        - name: store
          secret: {secretName: {{ toJson . }}, defaultMode: 288}
        {{- end }}
        {{- with $v.spiffe.volume }}
        - {{ toJson (merge (dict "name" "spiffe") .) }}
        {{- end }}
  {{- if $hasVolume }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ toJson $v.node.storage }}}}
        {{- with $v.node.storageClass }}
        storageClassName: {{ toJson . }}
        {{- end }}
  {{- end }}
{{- end }}
{{- /* Helm goes by the annotation of the installed object, which the chart of 0.6 has not set. */}}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
  {{- $isMember := and (dig "labels" "dsv/id" "" .metadata) (eq (dig "labels" "app.kubernetes.io/instance" "" .metadata) $cluster) }}
  {{- if and $isMember (not (hasKey $taken .metadata.name)) (not (dig "annotations" "helm.sh/resource-policy" "" .metadata)) }}
    {{- fail (printf "cluster.yaml lacks %s, which Helm would delete. Give it the newest file, or delete that StatefulSet if the member has left" .metadata.name) }}
  {{- end }}
{{- end }}
---
# For clients that know one address: the nodes that are ready, and whose certificates have this name.
apiVersion: v1
kind: Service
metadata:
  name: {{ $cluster }}
  labels: {{ toJson $all }}
spec:
  selector: {{ toJson (merge (dict "dsv/shared" "true") $all) }}
  ports: [{name: api, port: 8400, targetPort: api}]
---
# Anybody reaches the API. Only nodes reach the other ports of nodes, and the keepers.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $cluster }}
  labels: {{ toJson $all }}
  annotations: {{ toJson $keep }}
spec:
  podSelector:
    matchLabels: {{ toJson $all }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        {{- $ports := dict }}
        {{- range $v.nodes }}{{ $_ := set $ports (print .ports.api) true }}{{ end }}
        {{- range $port, $_ := $ports }}
        - port: {{ $port }}
        {{- end }}
    - from:
        - podSelector:
            matchLabels: {{ toJson (merge (dict "app.kubernetes.io/component" "node") $all) }}
{{- if $metrics.from }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $cluster }}-keeper-metrics
  labels: {{ toJson $all }}
spec:
  podSelector:
    matchLabels: {{ toJson (merge (dict "app.kubernetes.io/component" "keeper") $all) }}
  policyTypes: [Ingress]
  ingress:
    - from: {{ toJson $metrics.from }}
      ports: [{port: {{ $metrics.port }}}]
{{- end }}
