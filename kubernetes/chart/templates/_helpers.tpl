{{/* A list from a list, or from a text with commas. */}}
{{- define "drover.list" -}}
{{ (kindIs "string" . | ternary (splitList "," (toString .)) .) | default list | compact | toJson }}
{{- end }}

{{/* The nodes that are to be directors: those in the values, those of the previous revision, or the first ready ones. */}}
{{- define "drover.nodes" -}}
{{- $nodes := include "drover.list" .Values.nodes | fromJsonArray }}
{{- if not $nodes }}{{ $nodes = include "drover.previousNodes" . | fromJsonArray }}{{ end }}
{{- if not $nodes }}
  {{- range (lookup "v1" "Node" "" "").items }}
    {{- if and (include "drover.ready" .) (ne (dig "metadata" "labels" "kubernetes.io/os" "" .) "windows") }}
      {{- $nodes = append $nodes .metadata.name }}
    {{- end }}
  {{- end }}
  {{- if gt (len $nodes) 3 }}{{ $nodes = slice $nodes 0 3 }}{{ end }}
{{- end }}
{{- $nodes | toStrings | uniq | sortAlpha | toJson }}
{{- end }}

{{- define "drover.previousNodes" -}}
{{ (lookup "v1" "ConfigMap" .Release.Namespace .Release.Name | dig "data" "values.json" "{}" | fromJson).nodes | default list | toJson }}
{{- end }}

{{/* Not empty for a Node that is ready. */}}
{{- define "drover.ready" -}}
{{ range dig "status" "conditions" list . }}{{ if and (eq .type "Ready") (eq .status "True") }}true{{ end }}{{ end }}
{{- end }}

{{- define "drover.labels" -}}
app.kubernetes.io/name: drover
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* What all containers have in common. "make image" writes the name of its image to image.txt. */}}
{{- define "drover.container" -}}
image: {{ .Values.image | default (.Files.Get "image.txt" | trim) | default (print "localhost/drover:" .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.imagePullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
env:
  - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
  - {name: NODE_IPS, valueFrom: {fieldRef: {fieldPath: status.hostIPs}}}
{{- end }}
