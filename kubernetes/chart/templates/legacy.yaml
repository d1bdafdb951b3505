# Release 0.7 keeps its key and addresses here. Without this entry, an upgrade would delete them before the pods have imported them.
# In a new installation, it stays empty.
apiVersion: v1
kind: Secret
metadata: {name: {{ .Release.Name | quote }}, namespace: {{ .Release.Namespace | quote }}}
{{- $secret := lookup "v1" "Secret" .Release.Namespace .Release.Name }}
{{- $previous := lookup "v1" "ConfigMap" .Release.Namespace .Release.Name | dig "data" "values.json" "{}" | fromJson }}
{{- if and $secret.data $previous.nodes (not (hasKey $previous "directorNodes")) }}
---
# The pods can import that Secret themselves, but --force-replace empties it before they start. A hook is not part of the release.
apiVersion: v1
kind: Secret
metadata:
  name: "{{ .Release.Name }}-directors"
  namespace: {{ .Release.Namespace | quote }}
  annotations: {helm.sh/hook: pre-upgrade}
data: {{ merge (dict "id" (b64enc $secret.metadata.uid)) $secret.data | toJson }}
{{- end }}
