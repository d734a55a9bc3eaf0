{{- $terminals := dict "component" "gateway" "values" .Values.gateway
  "ports" (dict "clients" 7400 "metrics" 7490)
  "expected" (dict "listen" "0.0.0.0:7400" "metrics_listen" "0.0.0.0:7490") }}
{{- if .Values.gateway.tills }}
  {{- $_ := set $terminals.ports "tills" 7470 }}
  {{- $_ := set $terminals.expected "tills.listen" "0.0.0.0:7470" }}
{{- end }}
{{- $gateways := list $terminals }}
{{- if .Values.publicGateway.enabled }}
  {{- $gateways = append $gateways (dict "component" "public-gateway" "values" .Values.publicGateway
    "ports" (dict "clients" 7480 "metrics" 7491)
    "expected" (dict "public.listen" "0.0.0.0:7480" "metrics_listen" "0.0.0.0:7491")) }}
{{- end }}

{{- range $gateways }}
{{- $_ := set . "root" $ }}
{{- $_ := set . "name" .values.name }}
{{- $_ := set . "command" "gateway" }}
{{- include "quorate.checkBundle" . }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ quote .name }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
  annotations: {{- toYaml .values.service.annotations | nindent 4 }}
spec:
  type: {{ .values.service.type }}
  {{- if ne .values.service.type "ClusterIP" }}
  # Keeps the addresses of clients, by which a gateway shares its connections.
  externalTrafficPolicy: Local
  {{- end }}
  {{- if eq .component "public-gateway" }}
  # Tags and versions belong to one pod, so a client stays with it.
  sessionAffinity: ClientIP
  {{- end }}
  selector: {{- include "quorate.selector" . | nindent 4 }}
  ports:
    - { name: clients, port: {{ .values.service.port }}, targetPort: clients }
{{- if eq .component "gateway" }}
---
# The archiver and the console dial this Service, because they also need a gateway while the cluster does not sell.
apiVersion: v1
kind: Service
metadata:
  name: {{ .name }}-internal
  labels: {{- include "quorate.labels" . | nindent 4 }}
spec:
  type: ClusterIP
  publishNotReadyAddresses: true
  selector: {{- include "quorate.selector" . | nindent 4 }}
  ports:
    - { name: clients, port: 7400, targetPort: clients }
{{- end }}
{{- if .values.tills }}
---
# For an ingress, which must connect with TLS. Browsers do not trust the gateway's certificate.
apiVersion: v1
kind: Service
metadata:
  name: {{ .name }}-tills
  labels: {{- include "quorate.labels" . | nindent 4 }}
spec:
  type: ClusterIP
  selector: {{- include "quorate.selector" . | nindent 4 }}
  ports:
    - { name: tills, port: 7470, targetPort: tills, appProtocol: https }
{{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ quote .name }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
spec:
  replicas: {{ .values.replicas }}
  strategy:
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  selector:
    matchLabels: {{- include "quorate.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "quorate.selector" . | nindent 8 }}
      annotations: {{- toYaml .values.podAnnotations | nindent 8 }}
    spec:
      topologySpreadConstraints:
        - topologyKey: {{ quote $.Values.zoneLabel }}
          maxSkew: 1
          # The gateways of a lost zone must start in the others.
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "quorate.selector" . | nindent 14 }}
          matchLabelKeys: [pod-template-hash]
      {{- include "quorate.pod" . | nindent 6 }}
---
{{ include "quorate.disruptionBudget" . }}
{{- end }}
