#!/usr/bin/env bash
# Creates or replaces the Secret of each bundle, in the current namespace of kubectl. This takes the place of `quorate deploy`.
# Nodes and gateways notice new keys and certificates themselves. The archiver and the console are restarted to read theirs.
#
# Usage: secrets.sh [DIRECTORY]     the cluster's directory (default: QUORATE_DIR, or quorate-cluster)
set -euo pipefail

directory=${1:-${QUORATE_DIR:-quorate-cluster}}
if [ $# -gt 1 ] || [ ! -d "$directory/machines" ]; then
  echo "usage: $0 [DIRECTORY], with a directory that \`quorate init\` has written" >&2
  exit 2
fi

existing=$(kubectl get secrets,deployments --output name)

# As `quorate install` does, refuses a bundle that lacks the last change of keys or revocations in the installed ca.pem.
for bundle in "$directory"/machines/*; do
  name=${bundle##*/}
  grep -qxF "secret/$name" <<<"$existing" || continue
  last=$(kubectl get secret "$name" --output 'jsonpath={.data.ca\.pem}' | base64 --decode |
    sed -n 's/^\(# quorate change [0-9a-f]*\) .*/\1/p' | tail -n 1)
  if [ -n "$last" ] && ! grep -qF "$last" "$bundle/ca.pem"; then
    echo "$directory is an older copy of the cluster's directory, and would undo changes in the Secret $name; nothing was changed." \
      "Use the newest copy, or \`quorate pki catch-up\`. If the Secrets are those of another cluster, delete them first" >&2
    exit 2
  fi
done

to_restart=()
for bundle in "$directory"/machines/*; do
  name=${bundle##*/}
  # `kubectl apply` would copy the keys into an annotation, and could keep a file that the bundle no longer has.
  verb=create
  if grep -qxF "secret/$name" <<<"$existing"; then verb=replace; fi
  kubectl create secret generic "$name" --from-file="$bundle" --dry-run=client --output yaml | kubectl "$verb" --filename -
  if [[ -e $bundle/archiver.toml || -e $bundle/console.toml ]] && grep -qxF "deployment.apps/$name" <<<"$existing"; then
    to_restart+=("$name")
  fi
done

# The annotation changes only with the Secret, so a repeated run restarts nothing, and completes an interrupted one.
for name in "${to_restart[@]}"; do
  version=$(kubectl get secret "$name" --output 'jsonpath={.metadata.resourceVersion}')
  kubectl patch deployment "$name" --patch "spec: { template: { metadata: { annotations: { quorate/secret-version: '$version' } } } }"
done
for name in "${to_restart[@]}"; do kubectl rollout status "deployment/$name" --timeout 5m; done
