{{- include "raftmq.defaults" . -}}
{{- $name := include "raftmq.name" . -}}
# The address that clients are given: any ready pod answers as a name server, and serves gRPC and the console.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "raftmq.labels" . | nindent 4 }}
spec:
  selector: {{- include "raftmq.selector" . | nindent 4 }}
  ports:
    - {name: client, port: 9876, appProtocol: tcp}
    - {name: http, port: 9879, appProtocol: {{ include "raftmq.scheme" . }}}
---
# Nodes find each other here before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-headless
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "raftmq.labels" . | nindent 4 }}
    app.kubernetes.io/component: members
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "raftmq.selector" . | nindent 4 }}
  ports:
    - {name: raft, port: 9877}
    - {name: gossip, port: 9878}
    - {name: gossip-udp, port: 9878, protocol: UDP}
    - {name: http, port: 9879, appProtocol: {{ include "raftmq.scheme" . }}}
{{- if eq .Values.home $name }}
---
# The address for the clients of a cluster with several broker groups. It works while any of them does.
# The other releases need this Service and the next one, so Helm keeps both when this release is uninstalled.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-all
  annotations: {helm.sh/resource-policy: keep}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "raftmq.labels" . | nindent 4 }}
spec:
  selector: {{- include "raftmq.clusterSelector" . | nindent 4 }}
  ports:
    - {name: client, port: 9876, appProtocol: tcp}
    - {name: http, port: 9879, appProtocol: {{ include "raftmq.scheme" . }}}
---
# The groups find each other here, also when all pods of one have new addresses.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-all-headless
  annotations: {helm.sh/resource-policy: keep}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "raftmq.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "raftmq.clusterSelector" . | nindent 4 }}
  ports:
    - {name: gossip, port: 9878}
{{- end }}
{{- /* A pod that this upgrade removes needs its Services while it drains. The next upgrade deletes them. */}}
{{- range $i := until (max .Values.replicas (include "raftmq.replicasBefore" .) | int) }}
---
# The address that routes name. It outlives the pod.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ $i }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "raftmq.labels" $ | nindent 4 }}
spec:
  publishNotReadyAddresses: true
  selector:
    {{- include "raftmq.selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $i }}
  ports:
    - {name: client, port: 9876, appProtocol: tcp}
    - {name: vip, port: 9874, appProtocol: tcp}
    - {name: standby, port: 9882, appProtocol: tcp}
    - {name: standby-vip, port: 9880, appProtocol: tcp}
{{- with $.Values.external }}
{{- if and .enabled .hosts }}
---
# It is a Service of its own, so that the ports above are not published.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ $i }}-external
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "raftmq.labels" $ | nindent 4 }}
  {{- with .annotations }}
  annotations:
    {{- range $key, $value := . }}
    {{ $key }}: {{ replace "$(HOST)" (include "raftmq.externalHost" (list $ $i)) $value | quote }}
    {{- end }}
  {{- end }}
spec:
  type: {{ .type }}
  externalTrafficPolicy: {{ .trafficPolicy }}
  publishNotReadyAddresses: true
  selector:
    {{- include "raftmq.selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $i }}
  {{- if and (eq .type "LoadBalancer") .sourceRanges }}
  loadBalancerSourceRanges: {{ toJson .sourceRanges }}
  {{- end }}
  ports:
    - name: external
      port: {{ .port }}
      targetPort: 9886
      {{- if eq .type "NodePort" }}
      nodePort: {{ add .firstNodePort $i }}
      {{- end }}
{{- end }}
{{- end }}
{{- end }}
