{{- if (.Values.console).enabled }}
{{- $console := dict "root" . "component" "console" "command" "console" "name" .Values.console.name "values" .Values.console
  "ports" (dict "staff" 7460)
  "expected" (dict "listen" "0.0.0.0:7460") }}
{{- include "quorate.checkBundle" $console }}
# For an ingress, which must connect with TLS or pass it through.
apiVersion: v1
kind: Service
metadata:
  name: {{ quote $console.name }}
  labels: {{- include "quorate.labels" $console | nindent 4 }}
spec:
  type: ClusterIP
  selector: {{- include "quorate.selector" $console | nindent 4 }}
  ports:
    - { name: staff, port: 7460, targetPort: staff, appProtocol: https }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ quote $console.name }}
  labels: {{- include "quorate.labels" $console | nindent 4 }}
spec:
  # Sessions are in the memory of one pod.
  replicas: 1
  strategy:
    type: Recreate
  selector:
    matchLabels: {{- include "quorate.selector" $console | nindent 6 }}
  template:
    metadata:
      labels: {{- include "quorate.selector" $console | nindent 8 }}
      annotations: {{- toYaml .Values.console.podAnnotations | nindent 8 }}
    spec:
      {{- include "quorate.pod" $console | nindent 6 }}
{{- end }}
