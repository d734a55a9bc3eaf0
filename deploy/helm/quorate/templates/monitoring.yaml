{{- $monitoring := dict "root" . "component" "monitoring" }}
{{- if .Values.monitoring.podMonitor }}
{{- /* The alerts and dashboards expect these names of jobs. */}}
{{- $jobs := dict "node" (list "node") "gateway" (list "gateway" "public-gateway") }}
{{- if (.Values.archiver).enabled }}
  {{- $_ := set $jobs "archiver" (list "archiver") }}
{{- end }}
{{- range $job, $components := $jobs }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $.Release.Name }}-{{ $job }}
  labels:
    {{- include "quorate.labels" $monitoring | nindent 4 }}
    {{- with $.Values.monitoring.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: quorate
      app.kubernetes.io/instance: {{ quote $.Release.Name }}
    matchExpressions:
      - { key: app.kubernetes.io/component, operator: In, values: {{ toJson $components }} }
  podMetricsEndpoints:
    - port: metrics
      interval: {{ $.Values.monitoring.interval }}
      relabelings:
        - { action: replace, targetLabel: job, replacement: quorate-{{ $job }} }
        - { action: replace, targetLabel: cluster, replacement: {{ quote $.Release.Namespace }} }
        - { action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
{{- end }}
{{- end }}
{{- if .Values.monitoring.prometheusRule }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ quote .Release.Name }}
  labels:
    {{- include "quorate.labels" $monitoring | nindent 4 }}
    {{- with .Values.monitoring.labels }}{{ toYaml . | nindent 4 }}{{ end }}
{{- $rules := .Files.Get "files/alerts.yaml" | fromYaml }}
{{- if (.Values.archiver).enabled }}
  {{- /* With it, QuorateArchiverMissing also fires if the pod has never run. */}}
  {{- $expected := dict "record" "quorate:archiver_expected" "expr" "vector(1)" "labels" (dict "cluster" .Release.Namespace) }}
  {{- $_ := set $rules "groups" (append $rules.groups (dict "name" "quorate-chart" "rules" (list $expected))) }}
{{- end }}
spec: {{- toYaml $rules | nindent 2 }}
{{- end }}
