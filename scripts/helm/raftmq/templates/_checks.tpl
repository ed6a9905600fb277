{{/* Refuses values that the schema cannot judge. */}}
{{- define "raftmq.checkValues" -}}
{{- $name := include "raftmq.name" . -}}
{{- if gt (len $name) 40 -}}
  {{- fail (printf "the name %s has more than 40 characters: set fullnameOverride" $name) -}}
{{- end -}}
{{- $ours := list "node-id" "data-dir" "join" "bootstrap-expect" "cluster-size-file" "drain-on-stop" "security-dir"
  "console-hosts" "advertise-host" "client-address" "client-advertise" "raft-address" "raft-advertise" "gossip-address"
  "gossip-advertise" "http-address" "http-advertise" "external-address" "external-advertise" "raft-dir"
  "bucket" "bucket-endpoint" "bucket-region" "bucket-keys" "bucket-in-host-name" "bucket-encryption"
  "backup-interval" "backup-keep" -}}
{{- range $key, $_ := .Values.settings -}}
  {{- if has $key $ours -}}
    {{- fail (printf "settings.%s is set by the chart: remove it, and see values.yaml for what you can set" $key) -}}
  {{- end -}}
{{- end -}}
{{- $homeGroup := get .Values.settings "home-group" | default "raftmq-a" -}}
{{- if and .Values.home (ne .Values.home $name) (eq $homeGroup (get .Values.settings "broker-name" | default $name)) -}}
  {{- fail (printf "the home group is named %s too: choose another settings.broker-name" $homeGroup) -}}
{{- end -}}
{{- if and .Values.security.tlsSecret (not .Values.security.secret) -}}
  {{- fail "security.tlsSecret needs security.secret, which holds the keys and tokens" -}}
{{- end -}}
{{- range $key, $_ := merge dict .Values.commonLabels .Values.podLabels -}}
  {{- if has $key (list "app.kubernetes.io/name" "app.kubernetes.io/instance") -}}
    {{- fail (printf "the label %s is set by the chart: remove it from commonLabels and podLabels" $key) -}}
  {{- end -}}
{{- end -}}
{{- if and .Values.raftStorage.className (not .Values.raftStorage.size) -}}
  {{- fail "raftStorage.className needs raftStorage.size" -}}
{{- end -}}
{{- with .Values.restore -}}
  {{- if and (not .from) (or .import .replace .flags) -}}
    {{- fail "restore.from is empty, so the cluster would start without data: name the backup or the store" -}}
  {{- end -}}
  {{- if and .from (not .replace) (eq (trimSuffix "/" .from) (trimSuffix "/" $.Values.backup.place)) -}}
    {{- fail "backup.place belongs to the restored cluster: set restore.replace, or for a drill name another place" -}}
  {{- end -}}
{{- end -}}
{{- if and (eq (toString (get .Values.settings "tiered-storage")) "true") (not .Values.backup.place) -}}
  {{- fail "settings.tiered-storage needs backup.place, to which the old segments move" -}}
{{- end -}}
{{- with .Values.bucket -}}
  {{- $used := or .endpoint (hasPrefix "s3://" $.Values.backup.place) (hasPrefix "s3://" $.Values.restore.from) -}}
  {{- if and $used (or (not .endpoint) (ne (empty .secret) .awsRole)) -}}
    {{- fail "a bucket needs bucket.endpoint, and either bucket.secret or bucket.awsRole" -}}
  {{- end -}}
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
    {{- if not (include "raftmq.isReady" $pod) -}}
      {{- fail (printf "the step %s would end the majority while pod %s-%d is not ready" $step $name $i) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* It takes a pod, and returns a text if that is ready and stays. */}}
{{- define "raftmq.isReady" -}}
{{- if not (dig "metadata" "deletionTimestamp" "" .) -}}
  {{- range dig "status" "conditions" list . }}{{ if and (eq .type "Ready") (eq .status "True") }}yes{{ end }}{{ end -}}
{{- end -}}
{{- end -}}

{{/*
Refuses an update that would kill a pod which the majority needs. Only pods with a short grace period can be killed: those
of earlier charts, and where a platform limits it. The update goes from the last pod to the first, and waits for each, so
only the pods before this one can be down by then. It takes (list $ checksumOfThePod).
*/}}
{{- define "raftmq.checkRestart" -}}
{{- $root := first . -}}
{{- $name := include "raftmq.name" $root -}}
{{- $set := lookup "apps/v1" "StatefulSet" $root.Release.Namespace $name -}}
{{- $replicas := dig "spec" "replicas" 0 $set | int -}}
{{- $down := list -}}
{{- if and (gt $replicas 1) (ne (dig "metadata" "annotations" "raftmq/pod-checksum" "" $set) (last .)) -}}
  {{- range $i := until $replicas -}}
    {{- $pod := lookup "v1" "Pod" $root.Release.Namespace (printf "%s-%d" $name $i) -}}
    {{- if not (include "raftmq.isReady" $pod) -}}
      {{- $down = append $down (printf "%s-%d" $name $i) -}}
    {{- else if and (eq (len $down) (div $replicas 2 | int)) (lt (int $pod.spec.terminationGracePeriodSeconds) 86400) -}}
      {{- fail (printf "a restart of pod %s-%d would end the majority while these are not ready: %s" $name $i
        (join ", " $down)) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* Kubernetes refuses another size too, but only after Helm has changed other objects. */}}
{{- define "raftmq.checkStorage" -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "raftmq.name" .) -}}
{{- $size := dig "metadata" "annotations" "raftmq/storage-size" .Values.storage.size $set -}}
{{- if ne $size .Values.storage.size -}}
  {{- fail (printf "storage.size was %s: to change it, follow \"Larger volumes\" in docs/getting-started/kubernetes.md" $size) -}}
{{- end -}}
{{- $raft := dig "metadata" "annotations" "raftmq/raft-storage-size" "" $set -}}
{{- if and $set (ne $raft .Values.raftStorage.size) -}}
  {{- fail (printf "raftStorage.size was %q, and an upgrade cannot change it: see \"A second volume\" in docs/getting-started/kubernetes.md"
    $raft) -}}
{{- end -}}
{{- end -}}
