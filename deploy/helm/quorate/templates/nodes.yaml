{{- /*
Each node is a StatefulSet of its own, because the pods of one StatefulSet cannot differ: a node must run in the zone that its
configuration names, and must have no other node's key.
*/}}
{{- $names := list .Values.gateway.name .Values.publicGateway.name }}
{{- if gt (int .Values.node.shardReplicas) (len .Values.node.machines) }}
  {{- fail "node.shardReplicas needs as many machines in node.machines" }}
{{- end }}
{{- range .Values.node.machines }}
{{- if has .name $names }}
  {{- fail (printf "two machines have the name %s" .name) }}
{{- end }}
{{- $names = append $names .name }}
{{- $node := dict "root" $ "component" "node" "command" "node" "name" .name "values" $.Values.node }}
{{- $_ := set $node "ports" (dict "node" 7501 "metrics" 7591) }}
{{- $_ := set $node "expected" (dict
  "zone" .zone
  "advertise" (printf "%s:7501" .name)
  "listen" "0.0.0.0:7501"
  "metrics_listen" "0.0.0.0:7591"
  "data_dir" "/var/lib/quorate") }}
{{- include "quorate.checkBundle" $node }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ quote .name }}
  labels: {{- include "quorate.labels" $node | nindent 4 }}
spec:
  # Not headless: its address outlives the pod, so no cached name delays a node's return.
  type: ClusterIP
  # A node becomes ready only after the others have reached it.
  publishNotReadyAddresses: true
  selector:
    {{- include "quorate.selector" $node | nindent 4 }}
    quorate/machine: {{ quote .name }}
  ports:
    - { name: node, port: 7501, targetPort: node }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ quote .name }}
  labels: {{- include "quorate.labels" $node | nindent 4 }}
spec:
  replicas: 1
  serviceName: {{ quote .name }}
  # Otherwise an upgrade of the release would restart all nodes at once.
  updateStrategy: { type: OnDelete }
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
  selector:
    matchLabels:
      {{- include "quorate.selector" $node | nindent 6 }}
      quorate/machine: {{ quote .name }}
  template:
    metadata:
      labels:
        {{- include "quorate.selector" $node | nindent 8 }}
        quorate/machine: {{ quote .name }}
      annotations: {{- toYaml $.Values.node.podAnnotations | nindent 8 }}
    spec:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - { key: {{ quote $.Values.zoneLabel }}, operator: In, values: [{{ quote .zone }}] }
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "quorate.selector" $node | nindent 18 }}
      {{- include "quorate.pod" $node | nindent 6 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $.Values.node.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ quote $.Values.node.storage.size }}
{{- end }}
---
{{- /* A shard can spare the minority of its replicas. Values that an upgrade has kept from release 1.1.0 lack the number. */}}
{{- $spare := div (default 3 .Values.node.shardReplicas) 2 }}
{{ include "quorate.disruptionBudget" (dict "root" . "component" "node" "name" (printf "%s-nodes" .Release.Name) "pods" (len .Values.node.machines) "spare" $spare) }}
