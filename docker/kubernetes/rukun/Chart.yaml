apiVersion: v2
name: rukun
description: Distributed lock, queue and cache service
type: application
version: 0.9.0
appVersion: 0.9.0
kubeVersion: ">=1.25.0-0"
