apiVersion: v2
name: quorate
description: A replicated ration ledger
type: application
version: 2.0.0
appVersion: "2.0.0"
# The first release in which a pod can wait before it stops, without a shell.
kubeVersion: ">=1.30.0-0"
