{{- $name := include "raftmq.name" . -}}
{{- $pod := include "raftmq.pod" . -}}
{{- include "raftmq.checkValues" . -}}
{{- include "raftmq.checkStep" (list . (sha256sum $pod)) -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "raftmq.labels" . | nindent 4 }}
  annotations:
    raftmq/pod-checksum: {{ sha256sum $pod | quote }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-headless
  # The first pod is not ready without the others.
  podManagementPolicy: Parallel
  # Clients ask for routes every 30 s. They must know a restarted pod before the next one stops.
  minReadySeconds: 35
  selector:
    matchLabels: {{- include "raftmq.selector" . | nindent 6 }}
  template: {{- $pod | nindent 4 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "raftmq.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "raftmq.selector" . | nindent 6 }}
