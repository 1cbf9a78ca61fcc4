apiVersion: v2
name: concordkv
description: A replicated store behind one Redis address, with failover and no Sentinel
version: 1.4.0-dev
appVersion: 1.4.0-dev
kubeVersion: ">=1.26.0-0"
keywords: [redis, raft, database]
