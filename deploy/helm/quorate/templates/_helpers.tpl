{{/* The labels that select the pods of a component. Takes `root` and `component`. */}}
{{- define "quorate.selector" -}}
app.kubernetes.io/name: quorate
app.kubernetes.io/instance: {{ .root.Release.Name | quote }}
app.kubernetes.io/component: {{ .component }}
{{- end }}

{{/* The labels of every object. Takes the same. */}}
{{- define "quorate.labels" -}}
{{ include "quorate.selector" . }}
app.kubernetes.io/managed-by: {{ .root.Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .root.Chart.Name .root.Chart.Version | replace "+" "_" }}
{{- end }}

{{/*
What the pods of all components share. Also takes `name`, the component's `values`, its `command`, and its `ports` by name.
The component is also the name of its configuration file.
*/}}
{{- define "quorate.pod" -}}
{{- $image := .root.Values.image -}}
{{- with .values.serviceAccountName -}}
serviceAccountName: {{ quote . }}
{{ end -}}
# No process calls Kubernetes. A cloud's identity for pods mounts a token of its own.
automountServiceAccountToken: false
# Their variables would start with QUORATE_, as the program's own do.
enableServiceLinks: false
securityContext: {{- toYaml .root.Values.podSecurityContext | nindent 2 }}
{{- with $image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with include "quorate.tolerations" . | fromYamlArray }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
volumes:
  - name: bundle
    secret:
      secretName: {{ quote .name }}
      # 0440. The program refuses a secret that other users can read.
      defaultMode: 288
containers:
  - name: quorate
    image: {{ printf "%s:%s" $image.repository ($image.tag | default .root.Chart.AppVersion) | quote }}
    imagePullPolicy: {{ $image.pullPolicy }}
    args: [{{ .command }}, --config, /etc/quorate/{{ .component }}.toml]
    {{- with .values.env }}
    env:
      {{- range $name, $value := . }}
      - { name: {{ quote $name }}, value: {{ quote $value }} }
      {{- end }}
    {{- end }}
    {{- with .values.credentialsSecret }}
    envFrom:
      - secretRef: { name: {{ quote . }} }
    {{- end }}
    ports:
      {{- range $name, $port := .ports }}
      - { name: {{ $name }}, containerPort: {{ $port }} }
      {{- end }}
    {{- if not .ports.metrics }}
    # The console has no probes of its own. It is needed most while the cluster does not sell.
    readinessProbe:
      tcpSocket: { port: staff }
      periodSeconds: 5
    {{- else }}
    livenessProbe:
      httpGet: { path: /live, port: metrics }
      periodSeconds: 10
      timeoutSeconds: 5
      # A minute: restarting a process that is only overloaded would add to the load of the others.
      failureThreshold: 6
    readinessProbe:
      httpGet: { path: /ready, port: metrics }
      periodSeconds: 2
      timeoutSeconds: 2
      # Longer than an election.
      failureThreshold: 3
    {{- end }}
    {{- if eq .command "gateway" }}
    # A gateway keeps accepting connections until the load balancers have dropped it.
    lifecycle:
      preStop:
        sleep: { seconds: 5 }
    {{- end }}
    resources: {{- toYaml .values.resources | nindent 6 }}
    securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities: { drop: [ALL] }
    terminationMessagePolicy: FallbackToLogsOnError
    volumeMounts:
      # The whole directory, so that renewed certificates reach the running process.
      - { name: bundle, mountPath: /etc/quorate, readOnly: true }
      {{- if eq .command "node" }}
      - { name: data, mountPath: /var/lib/quorate }
      {{- end }}
{{- end }}

{{/*
The tolerations of a component. Takes `component` and its `values`. Kubernetes leaves a pod on a lost worker for 300 seconds, during
which nothing would be archived, so the pods of Deployments leave sooner. A node keeps the default, because its pod is not replaced
until the old one is known to have ended. A toleration in the values that covers the same taint takes precedence.
*/}}
{{- define "quorate.tolerations" -}}
{{- $all := .values.tolerations | default list }}
{{- if ne .component "node" }}
  {{- range $taint := list "node.kubernetes.io/unreachable" "node.kubernetes.io/not-ready" }}
    {{- $covered := false }}
    {{- range $all }}
      {{- if and (eq (.key | default $taint) $taint) (eq (.effect | default "NoExecute") "NoExecute") }}
        {{- $covered = true }}
      {{- end }}
    {{- end }}
    {{- if not $covered }}
      {{- $all = append $all (dict "key" $taint "operator" "Exists" "effect" "NoExecute" "tolerationSeconds" 10) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- toYaml $all }}
{{- end }}

{{/*
Lets evictions take one pod of a component at a time. Takes `root`, `component` and `name`. If the component has several controllers, it takes
`pods`, and `spare`: how many of them may be missing. Kubernetes subtracts `maxUnavailable` from the replicas of only those controllers that have a pod, so it would not count a
node whose pod is missing.
*/}}
{{- define "quorate.disruptionBudget" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ quote .name }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
spec:
  {{- if .pods }}
  minAvailable: {{ sub .pods .spare }}
  {{- else }}
  maxUnavailable: 1
  {{- end }}
  selector:
    matchLabels: {{- include "quorate.selector" . | nindent 6 }}
{{- end }}
