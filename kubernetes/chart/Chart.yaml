apiVersion: v2
name: concordkv
description: A replicated store behind one Redis address, with failover and no Sentinel
version: 1.3.0
appVersion: 1.3.0
kubeVersion: ">=1.26.0-0"
keywords: [redis, raft, database]
