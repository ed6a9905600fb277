{{/* The pod template. Nothing in it may depend on the number of replicas. */}}
{{- define "raftmq.pod" -}}
{{- $name := include "raftmq.name" . -}}
{{- $domain := include "raftmq.domain" . -}}
{{- $scheme := include "raftmq.scheme" . -}}
{{- $addresses := pick .Values.external "type" "hosts" "firstNodePort" "port" -}}
metadata:
  labels:
    {{- include "raftmq.selector" . | nindent 4 }}
    {{- with .Values.podLabels }}{{ toYaml . | nindent 4 }}{{ end }}
  annotations:
    raftmq/settings-checksum: {{ list .Values.settings $addresses | toJson | sha256sum | quote }}
    {{- with .Values.podAnnotations }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  terminationGracePeriodSeconds: 75
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext: {{- toYaml .Values.podSecurityContext | nindent 4 }}
  {{- with .Values.image.pullSecrets }}
  imagePullSecrets:
    {{- range . }}
    - name: {{ quote . }}
    {{- end }}
  {{- end }}
  {{- range $key := list "nodeSelector" "tolerations" "topologySpreadConstraints" "priorityClassName" }}
  {{- with get $.Values $key }}
  {{ $key }}: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- end }}
  affinity: {{- include "raftmq.affinity" . | nindent 4 }}
  containers:
    - name: raftmq
      image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      args:
        - server
        - --config=/etc/raftmq/config/$(POD_NAME).yaml
        - --cluster-size-file=/etc/raftmq/config/size
        - --node-id=$(POD_NAME)
        - --data-dir=/var/lib/raftmq/data
        - --advertise-host=$(POD_IP)
        - --client-advertise=$(POD_NAME).{{ $domain }}:9876
        - --raft-advertise=$(POD_NAME).{{ $name }}-headless.{{ $domain }}:9877
        - --drain-on-stop=40s
        {{- $hosts := list $name (printf "%s.%s" $name .Release.Namespace) }}
        {{- $hosts = concat $hosts (list (printf "%s.svc" (last $hosts)) (printf "%s.%s" $name $domain)) }}
        - --console-hosts={{ concat $hosts .Values.console.hosts | join "," }}
        {{- if .Values.external.enabled }}
        - --external-address=:9886
        {{- end }}
        {{- if .Values.security.secret }}
        - --security-dir=/etc/raftmq/security
        {{- end }}
      env:
        - name: POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: POD_IP
          valueFrom: {fieldRef: {fieldPath: status.podIP}}
        {{- /* These are for commands that kubectl exec runs. */}}
        - name: RAFTMQ_NAME_SERVERS
          value: $(POD_NAME).{{ $domain }}:9876
        {{- if .Values.security.secret }}
        - name: RAFTMQ_CREDENTIALS
          value: /etc/raftmq/security/administrator.yml
        {{- end }}
        {{- if eq $scheme "https" }}
        - name: RAFTMQ_TLS_CA
          value: /etc/raftmq/security/ca.pem
        {{- end }}
        {{- with .Values.env }}{{ toYaml . | nindent 8 }}{{ end }}
      ports:
        - {name: client, containerPort: 9876}
        - {name: raft, containerPort: 9877}
        - {name: gossip, containerPort: 9878}
        - {name: gossip-udp, containerPort: 9878, protocol: UDP}
        - {name: http, containerPort: 9879}
        {{- if .Values.external.enabled }}
        - {name: external, containerPort: 9886}
        {{- end }}
      readinessProbe:
        httpGet: {path: /health/ready, port: 9879, scheme: {{ upper $scheme }}}
        periodSeconds: 2
        timeoutSeconds: 3
        failureThreshold: 3
      livenessProbe:
        httpGet: {path: /health/live, port: 9879, scheme: {{ upper $scheme }}}
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
      resources: {{- toYaml .Values.resources | nindent 8 }}
      securityContext:
        readOnlyRootFilesystem: true
        allowPrivilegeEscalation: false
        capabilities: {drop: [ALL]}
      volumeMounts:
        - {name: data, mountPath: /var/lib/raftmq}
        - {name: config, mountPath: /etc/raftmq/config, readOnly: true}
        {{- if .Values.security.secret }}
        - {name: security, mountPath: /etc/raftmq/security, readOnly: true}
        {{- end }}
  volumes:
    - name: config
      configMap: {name: {{ $name }}}
    {{- if .Values.security.secret }}
    - name: security
      projected: {{- include "raftmq.securityFolder" .Values.security | nindent 8 }}
    {{- end }}
{{- end -}}

{{- define "raftmq.affinity" -}}
{{- $ours := dict "matchLabels" (include "raftmq.selector" . | fromYaml) | toJson -}}
podAntiAffinity:
  preferredDuringSchedulingIgnoredDuringExecution:
    - weight: 50
      podAffinityTerm: {topologyKey: topology.kubernetes.io/zone, labelSelector: {{ $ours }}}
  {{- if eq .Values.antiAffinity "preferred" }}
    - weight: 100
      podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {{ $ours }}}
  {{- else }}
  requiredDuringSchedulingIgnoredDuringExecution:
    - {topologyKey: kubernetes.io/hostname, labelSelector: {{ $ours }}}
  {{- end }}
{{- with .Values.nodeAffinity }}
nodeAffinity: {{- toYaml . | nindent 2 }}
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
