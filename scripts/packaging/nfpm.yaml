# The deb and rpm packages. The command beside this file sets the variables.
name: raftmq
arch: ${ARCH}
platform: linux
version: ${VERSION}
release: "1"
section: net
priority: optional
maintainer: RaftMQ developers
description: |
  message broker compatible with RocketMQ, replicated with Raft
  RaftMQ keeps RocketMQ's message store and speaks its protocol, so that RocketMQ
  clients connect unchanged, and replicates the store inside the broker.
license: Apache-2.0
depends: [passwd]
overrides:
  rpm:
    depends: [shadow-utils]
rpm:
  buildhost: localhost # instead of the name of the machine that builds it
scripts:
  preinstall: ${ROOT}/scripts/packaging/files/preinstall.sh
  postinstall: ${ROOT}/scripts/packaging/files/postinstall.sh
  preremove: ${ROOT}/scripts/packaging/files/preremove.sh
  postremove: ${ROOT}/scripts/packaging/files/postremove.sh
contents:
  - src: ${BINARY}
    dst: /usr/bin/raftmq
    file_info: {mode: 0755}
  - src: ${ROOT}/scripts/packaging/files/raftmq.service
    dst: /usr/lib/systemd/system/raftmq.service
    file_info: {mode: 0644}
  - src: ${ROOT}/scripts/packaging/files/raftmq-gateway.service
    dst: /usr/lib/systemd/system/raftmq-gateway.service
    file_info: {mode: 0644}
  - src: ${ROOT}/scripts/packaging/files/raftmq.yaml
    dst: /etc/raftmq/raftmq.yaml
    type: config|noreplace
    file_info: {mode: 0644}
  - src: ${ROOT}/docs/monitoring/alerts.yaml
    dst: /usr/share/raftmq/monitoring/alerts.yaml
    file_info: {mode: 0644}
  - src: ${ROOT}/docs/monitoring/grafana-dashboard.json
    dst: /usr/share/raftmq/monitoring/grafana-dashboard.json
    file_info: {mode: 0644}
  - src: ${ROOT}/LICENSE
    dst: /usr/share/doc/raftmq/copyright
    file_info: {mode: 0644}
