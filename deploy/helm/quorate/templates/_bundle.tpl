{{/*
Fails if the bundle in a Secret contradicts the chart. Takes what "quorate.pod" takes, and `expected`: the values that keys of the
configuration must have. Without a connection to Kubernetes, as in `helm template`, or without the Secret, it checks nothing.
*/}}
{{- define "quorate.checkBundle" -}}
{{- $secret := lookup "v1" "Secret" .root.Release.Namespace .name }}
{{- if $secret }}
  {{- $file := printf "%s.toml" .component }}
  {{- $text := dig "data" $file "" $secret | b64dec }}
  {{- if not $text }}
    {{- fail (printf "the Secret %s has no %s: create it from the bundle of that machine" .name $file) }}
  {{- end }}
  {{- range $key, $expected := .expected }}
    {{- $found := fromToml $text }}
    {{- range splitList "." $key }}
      {{- $found = get ($found | default dict) . }}
    {{- end }}
    {{- /* A listener on all IPv6 addresses serves IPv4, too. */}}
    {{- if ne ($found | replace "[::]" "0.0.0.0") $expected }}
      {{- fail (printf "%s in the Secret %s has %s = %q, but the chart needs %q" $file $.name $key $found $expected) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
