{{- if (.Values.archiver).enabled }}
{{- $archiver := dict "root" . "component" "archiver" "command" "archiver" "name" .Values.archiver.name "values" .Values.archiver
  "ports" (dict "metrics" 7492)
  "expected" (dict "metrics_listen" "0.0.0.0:7492") }}
{{- include "quorate.checkBundle" $archiver }}
{{- with .Values.archiver.serviceAccountName }}
  {{- range $other := list "node" "gateway" "publicGateway" "console" }}
    {{- if eq ((get $.Values $other | default dict).serviceAccountName | default "default") $.Values.archiver.serviceAccountName }}
      {{- fail (printf "%s has the archiver's service account, and so its rights in the bucket: give the archiver one of its own" $other) }}
    {{- end }}
  {{- end }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ quote $archiver.name }}
  labels: {{- include "quorate.labels" $archiver | nindent 4 }}
spec:
  replicas: 1
  # The new pod continues where the old one has stopped.
  strategy:
    type: Recreate
  selector:
    matchLabels: {{- include "quorate.selector" $archiver | nindent 6 }}
  template:
    metadata:
      labels: {{- include "quorate.selector" $archiver | nindent 8 }}
      annotations: {{- toYaml .Values.archiver.podAnnotations | nindent 8 }}
    spec:
      {{- include "quorate.pod" $archiver | nindent 6 }}
{{- end }}
