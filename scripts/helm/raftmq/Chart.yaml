apiVersion: v2
name: raftmq
description: A RocketMQ-compatible message broker that replicates itself with Raft
type: application
version: 0.6.0
appVersion: 0.6.0
kubeVersion: ">=1.25.0-0"
keywords: [rocketmq, messaging, raft]
annotations:
  licenses: Apache-2.0
