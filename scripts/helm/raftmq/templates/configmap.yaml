{{- /*
All that depends on the number of replicas is here and not in the pod template, so that scaling restarts no pod. Each
pod has a file of its own: one that kubectl scale adds finds none, and cannot form a second cluster.
*/ -}}
{{- $name := include "raftmq.name" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "raftmq.labels" . | nindent 4 }}
data:
  size: {{ .Values.replicas | quote }}
  {{- range $i := until (int .Values.replicas) }}
  {{- $settings := dict "bootstrap-expect" $.Values.replicas "forward-writes" true }}
  {{- if gt (int $.Values.replicas) 1 }}
  {{- $_ := set $settings "join" (printf "%s-headless.%s:9878" $name (include "raftmq.domain" $)) }}
  {{- end }}
  {{- if and $.Values.external.enabled $.Values.external.hosts }}
  {{- $_ := set $settings "external-advertise" (include "raftmq.externalAddress" (list $ $i)) }}
  {{- end }}
  {{- range $key, $value := $.Values.settings }}{{ $_ := set $settings $key $value }}{{ end }}
  {{ $name }}-{{ $i }}.yaml: | {{- toYaml $settings | nindent 4 }}
  {{- end }}
