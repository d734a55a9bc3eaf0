#!/usr/bin/env bash
# Runs a worker with containerd, a kubelet and kube-proxy. Its files outlive it, so that it can start again after a power cut.
#
# Usage: isolate.sh worker.sh NUMBER ZONE
set -euo pipefail
# shellcheck source=tests/deploy/kubernetes/machines/common.sh
source "$(dirname "$0")/common.sh"

number=$1 zone=$2
name=worker-$number
# A process may be forbidden to lower this, as Kubernetes does by default.
oom_score=$(cat /proc/self/oom_score_adj)

mount_files() {
  mount --bind lib /var/lib
  mount --bind log /var/log
  # A kubelet would set these for the whole machine. It gets plain files in their place.
  for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    file=$(mktemp -p /run)
    echo "${setting#*=}" >"$file"
    mount --bind "$file" "/proc/sys/${setting%=*}"
  done
  mount --make-rshared /
}

join_network() {
  # kubernetes.py adds this link from outside.
  retry ip link set eth0 up
  ip address add "10.200.0.1$number/24" dev eth0
  ip route add "$SERVICES" dev eth0
  for other in $(seq 9); do
    if [ "$other" != "$number" ]; then ip route add "10.244.$other.0/24" via "10.200.0.1$other"; fi
  done
  echo 1 >/proc/sys/net/ipv4/ip_forward
  for link in all eth0; do echo 0 >/proc/sys/net/ipv4/conf/$link/send_redirects; done
  cat >cni/pods.conflist <<END
{
  "cniVersion": "0.4.0",
  "name": "pods",
  "plugins": [{
    "type": "ptp",
    "ipam": {
      "type": "host-local",
      "subnet": "10.244.$number.0/24",
      "routes": [{ "dst": "10.244.0.0/16" }, { "dst": "$SERVICES" }, { "dst": "10.200.0.0/24" }]
    }
  }]
}
END
}

start_containerd() {
  cat >containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
restrict_oom_score_adj = true
disable_apparmor = true
cni = { bin_dir = "$TOOLS/usr/lib/cni", conf_dir = "$PWD/cni" }
END
  start "containerd-$number" containerd --config containerd.toml
  if [ ! -e imported ]; then
    retry ctr --namespace k8s.io images import "$STATE/images.tar"
    touch imported
  fi
}

start_kubelet() {
  cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: { anonymous: { enabled: true }, webhook: { enabled: false } }
authorization: { mode: AlwaysAllow }
clusterDNS: [$HUB]
clusterDomain: cluster.local
resolvConf: ""
protectKernelDefaults: true
makeIPTablesUtilChains: false
failSwapOn: false
oomScoreAdj: $oom_score
volumePluginDir: $PWD/flex
imageGCHighThresholdPercent: 100
evictionHard: { memory.available: 1Mi }
# With the default, each change of a Secret would take a minute to reach the pods.
syncFrequency: 5s
END
  retry ctr version
  start "kubelet-$number" kubelet --config kubelet.yaml --kubeconfig "$KUBECONFIG" --node-ip "10.200.0.1$number" \
    --node-labels "topology.kubernetes.io/zone=$zone"
}

start_proxy() {
  retry kubectl get "node/$name"
  start "proxy-$number" kube-proxy --kubeconfig "$KUBECONFIG" --proxy-mode nftables --cluster-cidr 10.244.0.0/16 \
    --conntrack-max-per-core 0 --oom-score-adj "$oom_score"
}

mkdir -p "$STATE/$name"/{lib,log,cni}
cd "$STATE/$name"
hostname "$name"
mount_files
join_network
start_containerd
start_kubelet
start_proxy
wait
