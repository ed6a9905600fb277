{{/*
All that depends on the number of replicas is in these files and not in the pod template, so that scaling restarts no
pod. Each pod has a file of its own: one that kubectl scale adds finds none, and cannot form a second cluster.
*/}}
{{- define "raftmq.configFiles" -}}
{{- $name := include "raftmq.name" . -}}
size: {{ .Values.replicas | quote }}
{{- range $i := until (int .Values.replicas) }}
{{- $settings := dict "bootstrap-expect" $.Values.replicas "forward-writes" true }}
{{- if $.Values.home }}
{{- $_ := set $settings "join" (printf "%s-all-headless.%[3]s:9878,%[2]s-headless.%[3]s:9878" $.Values.home $name (include "raftmq.domain" $)) }}
{{- if eq $.Values.home $name }}
{{- $_ := set $settings "home-group" (get $.Values.settings "broker-name" | default "raftmq-a") }}
{{- else }}
{{- $_ := merge $settings (dict "home-group" "raftmq-a" "broker-name" $name) }}
{{- end }}
{{- else if gt (int $.Values.replicas) 1 }}
{{- $_ := set $settings "join" (printf "%s-headless.%s:9878" $name (include "raftmq.domain" $)) }}
{{- end }}
{{- if and $.Values.external.enabled $.Values.external.hosts }}
{{- $_ := set $settings "external-advertise" (include "raftmq.externalAddress" (list $ $i)) }}
{{- end }}
{{- range $key, $value := $.Values.settings }}{{ $_ := set $settings $key $value }}{{ end }}
{{ $name }}-{{ $i }}.yaml: | {{- toYaml $settings | nindent 2 }}
{{- end }}
{{- end -}}

{{- define "raftmq.serverFlags" -}}
{{- $name := include "raftmq.name" . -}}
{{- $domain := include "raftmq.domain" . -}}
- --config=/etc/raftmq/config/$(POD_NAME).yaml
- --cluster-size-file=/etc/raftmq/config/size
- --node-id=$(POD_NAME)
- --data-dir=/var/lib/raftmq/data
{{- if .Values.raftStorage.size }}
- --raft-dir=/var/lib/raftmq-raft/log
{{- end }}
- --advertise-host=$(POD_IP)
- --client-advertise=$(POD_NAME).{{ $domain }}:9876
- --raft-advertise=$(POD_NAME).{{ $name }}-headless.{{ $domain }}:9877
- --drain-on-stop={{ sub .Values.terminationGracePeriodSeconds 35 }}s
{{- $hosts := list }}
{{- range $service := list $name (and .Values.home (printf "%s-all" .Values.home)) | compact }}
{{- $short := printf "%s.%s" $service $.Release.Namespace }}
{{- $hosts = concat $hosts (list $service $short (printf "%s.svc" $short) (printf "%s.%s" $service $domain)) }}
{{- end }}
- --console-hosts={{ concat $hosts .Values.console.hosts | join "," }}
{{- if .Values.external.enabled }}
- --external-address=:9886
{{- end }}
{{- if .Values.security.secret }}
- --security-dir=/etc/raftmq/security
{{- end }}
{{- with .Values.backup }}
{{- if .place }}
- {{ printf "--bucket=%s" .place | quote }}
- --backup-interval={{ .interval }}
{{- with .keep }}
- --backup-keep={{ . }}
{{- end }}
{{- end }}
{{- end }}
{{- with .Values.bucket }}
{{- if .endpoint }}
- {{ printf "--bucket-endpoint=%s" .endpoint | quote }}
- {{ printf "--bucket-region=%s" .region | quote }}
- --bucket-in-host-name={{ .inHostName }}
{{- with .encryption }}
- {{ printf "--bucket-encryption=%s" . | quote }}
{{- end }}
- --bucket-keys={{ if .awsRole }}aws-role{{ else }}/etc/raftmq/bucket/keys.yaml{{ end }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The variables that follow POD_NAME. */}}
{{- define "raftmq.env" -}}
- name: POD_IP
  valueFrom: {fieldRef: {fieldPath: status.podIP}}
{{- /* These are for commands that kubectl exec runs. */}}
- name: RAFTMQ_NAME_SERVERS
  value: $(POD_NAME).{{ include "raftmq.domain" . }}:9876
{{- if .Values.security.secret }}
- name: RAFTMQ_CREDENTIALS
  value: /etc/raftmq/security/administrator.yml
{{- end }}
{{- if eq (include "raftmq.scheme" .) "https" }}
- name: RAFTMQ_TLS_CA
  value: /etc/raftmq/security/ca.pem
{{- end }}
{{- if .Values.bucket.caSecret }}
- name: SSL_CERT_FILE
  value: /etc/raftmq/bucket/ca.crt
{{- end }}
{{- with .Values.env }}{{ toYaml . | nindent 0 }}{{ end }}
{{- end -}}

{{- define "raftmq.volumeMounts" -}}
- {name: data, mountPath: /var/lib/raftmq}
{{- if .Values.raftStorage.size }}
- {name: raft, mountPath: /var/lib/raftmq-raft}
{{- end }}
- {name: config, mountPath: /etc/raftmq/config, readOnly: true}
{{- if .Values.security.secret }}
- {name: security, mountPath: /etc/raftmq/security, readOnly: true}
{{- end }}
{{- if or .Values.bucket.secret .Values.bucket.caSecret }}
- {name: bucket, mountPath: /etc/raftmq/bucket, readOnly: true}
{{- end }}
{{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 0 }}{{ end }}
{{- end -}}

{{- define "raftmq.secretVolumes" -}}
{{- if .Values.security.secret }}
- name: security
  projected: {{- include "raftmq.securityFolder" .Values.security | nindent 4 }}
{{- end }}
{{- if or .Values.bucket.secret .Values.bucket.caSecret }}
- name: bucket
  projected:
    defaultMode: 288
    sources:
      {{- with .Values.bucket.secret }}
      - secret: {name: {{ quote . }}, items: [{key: keys.yaml, path: keys.yaml}]}
      {{- end }}
      {{- with .Values.bucket.caSecret }}
      - secret: {name: {{ quote . }}, items: [{key: ca.crt, path: ca.crt}]}
      {{- end }}
{{- end }}
{{- end -}}

{{/* A node refuses secrets that every user can read, so the mode is 0440. */}}
{{- define "raftmq.securityFolder" -}}
{{- $files := list "gossip.key" "cluster.key" "administrator.yml" "http.token" "metrics.token" -}}
{{- if not .tlsSecret }}{{ $files = concat $files (list "ca.pem" "node.pem" "node-key.pem") }}{{ end -}}
defaultMode: 288
sources:
  - secret:
      name: {{ quote .secret }}
      items:
        {{- range $files }}
        - {key: {{ . }}, path: {{ . }}}
        {{- end }}
  {{- with .tlsSecret }}
  - secret:
      name: {{ quote . }}
      items:
        - {key: ca.crt, path: ca.pem}
        - {key: tls.crt, path: node.pem}
        - {key: tls.key, path: node-key.pem}
  {{- end }}
{{- end -}}
