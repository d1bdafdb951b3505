{{- $monitor := .Values.podMonitor | default dict }}
{{- if $monitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .Release.Name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{ merge (include "drover.labels" . | fromYaml) ($monitor.labels | default dict) | toJson }}
spec:
  selector:
    matchLabels: {{- include "drover.labels" . | nindent 6 }}
  podMetricsEndpoints:
    {{- range $endpoint, $path := dict "controller" "/metrics" "director" "/director/metrics" }}
    - port: metrics
      path: {{ $path }}
      interval: {{ $monitor.interval | default "30s" | quote }}
      relabelings: [{action: replace, targetLabel: endpoint, replacement: {{ $endpoint }}}] # or both would have the same series "up"
    {{- end }}
{{- end }}
