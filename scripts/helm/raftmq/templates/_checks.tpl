{{/* Refuses values that the schema cannot judge. */}}
{{- define "raftmq.checkValues" -}}
{{- $name := include "raftmq.name" . -}}
{{- if gt (len $name) 40 -}}
  {{- fail (printf "the name %s has more than 40 characters: set fullnameOverride" $name) -}}
{{- end -}}
{{- $ours := list "node-id" "data-dir" "join" "bootstrap-expect" "cluster-size-file" "drain-on-stop" "security-dir"
  "console-hosts" "advertise-host" "client-address" "client-advertise" "raft-address" "raft-advertise" "gossip-address"
  "gossip-advertise" "http-address" "http-advertise" "external-address" "external-advertise" -}}
{{- range $key, $_ := .Values.settings -}}
  {{- if has $key $ours -}}
    {{- fail (printf "settings.%s is set by the chart: remove it, and see values.yaml for what you can set" $key) -}}
  {{- end -}}
{{- end -}}
{{- if and .Values.security.tlsSecret (not .Values.security.secret) -}}
  {{- fail "security.tlsSecret needs security.secret, which holds the keys and tokens" -}}
{{- end -}}
{{- with .Values.external -}}
  {{- $shared := and (eq .type "NodePort") (eq (len .hosts) 1) -}}
  {{- if and .enabled (not $shared) (lt (len .hosts) (int $.Values.replicas)) -}}
    {{- fail (printf "external.hosts has %d entries: give one for each of the %d pods, or with NodePort one for all"
      (len .hosts) (int $.Values.replicas)) -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* Refuses a step to fewer replicas that would end the majority. It takes (list $ checksumOfThePod). */}}
{{- define "raftmq.checkStep" -}}
{{- $root := first . -}}
{{- $name := include "raftmq.name" $root -}}
{{- $before := include "raftmq.replicasBefore" $root | int -}}
{{- $after := int $root.Values.replicas -}}
{{- $step := printf "from %d to %d replicas" $before $after -}}
{{- if lt $after $before -}}
  {{- if le (mul $after 2) $before -}}
    {{- fail (printf "the step %s would end the majority: restore a backup into a new release instead" $step) -}}
  {{- end -}}
  {{- $set := lookup "apps/v1" "StatefulSet" $root.Release.Namespace $name -}}
  {{- if ne (dig "metadata" "annotations" "raftmq/pod-checksum" "" $set) (last .) -}}
    {{- fail (printf "the step %s must not restart the other pods: change only replicas in this upgrade" $step) -}}
  {{- end -}}
  {{- range $i := until $after -}}
    {{- $pod := lookup "v1" "Pod" $root.Release.Namespace (printf "%s-%d" $name $i) -}}
    {{- $ready := false -}}
    {{- range dig "status" "conditions" list $pod -}}
      {{- $ready = or $ready (and (eq .type "Ready") (eq .status "True")) -}}
    {{- end -}}
    {{- if or (not $ready) (dig "metadata" "deletionTimestamp" "" $pod) -}}
      {{- fail (printf "the step %s would end the majority while pod %s-%d is not ready" $step $name $i) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}
