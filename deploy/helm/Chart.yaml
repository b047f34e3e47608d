apiVersion: v2
name: carillon
description: A fault-tolerant distributed job scheduler
type: application
version: 0.18.0
appVersion: 0.18.0
kubeVersion: ">=1.25.0-0"
