#!/usr/bin/env bash
# Starts the bridge, the control plane and the DNS server, and creates a namespace that admits only restricted pods.
set -euo pipefail
# shellcheck source=tests/deploy/kubernetes/machines/common.sh
source "$(dirname "$0")/common.sh"
cd "$STATE"

# Without a fixed hardware address, the bridge would take that of a worker, and lose it with that worker.
ip link add hub address 02:00:00:00:00:01 type bridge
ip address add "$HUB/24" dev hub
ip link set hub up

token=$(openssl rand -hex 16)
echo "$token,test,test,system:masters" >tokens
openssl genrsa -out accounts.key 2048
kubectl config set-cluster test --server="https://$HUB:6443" --certificate-authority="$STATE/apiserver.crt"
kubectl config set-credentials test --token="$token"
kubectl config set-context test --cluster=test --user=test --namespace="$NAMESPACE"
kubectl config use-context test

etcd=http://127.0.0.1:2379
start etcd etcd --unsafe-no-fsync --listen-client-urls=$etcd --advertise-client-urls=$etcd
start api kube-apiserver --etcd-servers=$etcd --bind-address="$HUB" --advertise-address="$HUB" --cert-dir=. \
  --service-cluster-ip-range="$SERVICES" --token-auth-file=tokens --kubelet-preferred-address-types=InternalIP \
  --service-account-issuer=test --service-account-key-file=accounts.key --service-account-signing-key-file=accounts.key
retry kubectl get --raw /readyz
client=(--kubeconfig="$KUBECONFIG" --leader-elect=false --secure-port=0)
start controllers kube-controller-manager "${client[@]}" --root-ca-file=apiserver.crt --flex-volume-plugin-dir="$STATE/flex"
start scheduler kube-scheduler "${client[@]}"

# Pods resolve only the names of Services. No query is forwarded.
cat >Corefile <<END
cluster.local {
  kubernetes {
    kubeconfig $KUBECONFIG test
  }
}
END
start dns coredns
printf '%s\n' "nameserver $HUB" "search $NAMESPACE.svc.cluster.local" >resolv.conf
echo "127.0.0.1 localhost" >hosts
for file in resolv.conf hosts; do mount --bind $file /etc/$file; done

kubectl create namespace "$NAMESPACE"
kubectl label namespace "$NAMESPACE" pod-security.kubernetes.io/enforce=restricted
kubectl create --filename - <<END
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: local
  annotations: { storageclass.kubernetes.io/is-default-class: "true" }
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
END
retry kubectl get serviceaccount default
