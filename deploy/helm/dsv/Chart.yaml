apiVersion: v2
name: dsv
description: The nodes and keepers of a DSV cluster. docs/install/kubernetes.md says how to use it.
version: 0.7.0
appVersion: "0.7.0"
kubeVersion: ">=1.27.0-0"
