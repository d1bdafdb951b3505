{{- $addresses := include "drover.list" .Values.addresses | fromJsonArray }}
{{- $nodes := include "drover.nodes" . | fromJsonArray }}
{{- $_ := required "set addresses, such as --set addresses=192.168.1.240/28" (join "," $addresses) }}
{{- $_ := required "no ready node was found, or this tool cannot look nodes up: name them, such as --set 'nodes={a,b,c}'" (join "," $nodes) }}
{{- $values := dict "namespace" .Release.Namespace "secret" .Release.Name "addresses" $addresses "nodes" $nodes
  "directorAddresses" (include "drover.list" .Values.directorAddresses | fromJsonArray) "lease" (toString .Values.lease) | toJson }}
{{- $settings := merge (dict "listen" (print ":" .Values.port)) .Values.settings | toYaml }}
{{- /* A removed node keeps its pod until the next upgrade, so that the former voters have a majority while the others restart. */}}
{{- $hosts := $nodes }}
{{- range include "drover.previousNodes" . | fromJsonArray }}
  {{- if and (not (has . $nodes)) (include "drover.ready" (lookup "v1" "Node" "" .)) }}{{ $hosts = append $hosts . }}{{ end }}
{{- end }}
# The pods add the key of the cluster and the addresses of the directors.
apiVersion: v1
kind: Secret
metadata: {name: {{ .Release.Name | quote }}, namespace: {{ .Release.Namespace | quote }}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: {{ .Release.Name | quote }}, namespace: {{ .Release.Namespace | quote }}}
data:
  values.json: {{ $values | quote }}
  kubernetes.yaml: {{ $settings | quote }}
---
# Votes are on the disk of a node, so a director must not move like the pod of a StatefulSet.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ .Release.Name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "drover.labels" . | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "drover.labels" . | nindent 6 }}
  minReadySeconds: 5
  updateStrategy: {rollingUpdate: {maxUnavailable: 1}}
  template:
    metadata:
      labels: {{- include "drover.labels" . | nindent 8 }}
      annotations:
        kubectl.kubernetes.io/default-container: director
        checksum/configuration: {{ print $values $settings | sha256sum | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      serviceAccountName: {{ .Release.Name | quote }}
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      hostNetwork: true
      enableServiceLinks: false
      priorityClassName: system-node-critical
      tolerations: [{operator: Exists}]
      securityContext: {runAsUser: 0, runAsGroup: 0}
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              {{- range $hosts | default (list "none") }}
              - matchFields: [{key: metadata.name, operator: In, values: [{{ quote . }}]}]
              {{- end }}
      initContainers:
        - name: prepare
          command: [/usr/sbin/drover-kubernetes, --container, prepare]
          {{- include "drover.container" . | nindent 10 }}
          securityContext: {capabilities: {drop: [ALL], add: [NET_RAW]}, readOnlyRootFilesystem: true, allowPrivilegeEscalation: false}
          volumeMounts:
            - {name: configuration, mountPath: /etc/drover}
            - {name: run, mountPath: /run/drover}
      containers:
        - name: director
          command: [/usr/sbin/drover-kubernetes, --container, director]
          {{- include "drover.container" . | nindent 10 }}
          securityContext: {privileged: true}
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: configuration, mountPath: /etc/drover}
            - {name: run, mountPath: /run/drover}
            - {name: data, mountPath: /var/lib/drover}
        - name: controller
          command: [/usr/sbin/drover-kubernetes, --container, controller]
          {{- include "drover.container" . | nindent 10 }}
          securityContext: {capabilities: {drop: [ALL]}, readOnlyRootFilesystem: true, allowPrivilegeEscalation: false}
          resources: {requests: {cpu: 20m, memory: 32Mi}}
          ports: [{name: metrics, containerPort: {{ .Values.port }}}]
          readinessProbe: {httpGet: {port: metrics, path: /pod/readyz}, periodSeconds: 3, timeoutSeconds: 10, failureThreshold: 20}
          livenessProbe: {httpGet: {port: metrics, path: /healthz}, periodSeconds: 30, timeoutSeconds: 10, failureThreshold: 5}
          volumeMounts:
            - {name: configuration, mountPath: /etc/drover}
            - {name: run, mountPath: /run/drover}
      volumes:
        - {name: configuration, configMap: {name: {{ .Release.Name | quote }}}}
        - {name: run, emptyDir: {}}
        - {name: data, hostPath: {path: /var/lib/drover, type: DirectoryOrCreate}}
