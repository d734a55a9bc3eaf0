"""A real Kubernetes control plane on loopback, and a substitute for its kubelets that runs pods with podman."""

import base64
import contextlib
import json
import os
import secrets
import subprocess

from support import attempt, get, inspect, run, wait_until

NAMESPACE = "rations"
ZONES = ["zone-a", "zone-b", "zone-c"]
CONTROLLERS = "statefulset,deployment,replicaset,disruption,persistentvolume-binder,serviceaccount"


def kubectl(*words, **options):
    return run("kubectl", *words, **options)


def objects(kind):
    return json.loads(kubectl("get", kind, "--output", "json"))["items"]


def create(kind, name, labels=None, **fields):
    manifest = {"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "labels": labels or {}}, **fields}
    kubectl("create", "--filename", "-", input=json.dumps(manifest))


@contextlib.contextmanager
def control_plane(directory):
    """Runs etcd, the API server, the scheduler and some controllers. The namespace admits only restricted pods."""
    directory.mkdir()
    token, config = secrets.token_hex(), directory / "kubeconfig"
    (directory / "tokens").write_text(f"{token},test,test,system:masters\n")
    run("openssl", "genrsa", "-out", directory / "accounts.key", 2048)
    os.environ |= {"KUBECONFIG": str(config), "KUBECACHEDIR": str(directory / "cache")}
    kubectl(
        "config", "set-cluster", "test", "--server=https://127.0.0.1:6443", f"--certificate-authority={directory}/apiserver.crt"
    )
    kubectl("config", "set-credentials", "test", f"--token={token}")
    kubectl("config", "set-context", "test", "--cluster=test", "--user=test", f"--namespace={NAMESPACE}")
    kubectl("config", "use-context", "test")

    with contextlib.ExitStack() as processes:

        def start(name, options):
            log = processes.enter_context((directory / f"{name}.log").open("w"))
            process = processes.enter_context(subprocess.Popen([name, *options.split()], cwd=directory, stdout=log, stderr=log))
            processes.callback(process.kill)

        start("etcd", "--listen-client-urls=http://127.0.0.1:2379 --advertise-client-urls=http://127.0.0.1:2379")
        start(
            "kube-apiserver",
            """--etcd-servers=http://127.0.0.1:2379 --bind-address=127.0.0.1 --advertise-address=192.0.2.1 --cert-dir=.
            --endpoint-reconciler-type=none --service-cluster-ip-range=10.96.0.0/24 --token-auth-file=tokens
            --service-account-issuer=test --service-account-key-file=accounts.key --service-account-signing-key-file=accounts.key
            --disable-admission-plugins=TaintNodesByCondition""",
        )
        wait_until("the API server is ready", lambda: attempt("kubectl", "get", "--raw", "/readyz").returncode == 0)
        client = f"--kubeconfig={config} --leader-elect=false --secure-port=0"
        start("kube-controller-manager", f"{client} --controllers={CONTROLLERS}")
        start("kube-scheduler", client)
        create("Namespace", NAMESPACE, {"pod-security.kubernetes.io/enforce": "restricted"})
        for zone in ZONES:
            add_worker(zone)
        yield


def add_worker(zone):
    """Adds a machine that is named after its zone, and a volume that any machine can mount."""
    capacity = {"cpu": "16", "memory": "64Gi", "pods": "20"}
    labels = {"topology.kubernetes.io/zone": zone, "kubernetes.io/hostname": zone}
    create("Node", zone, labels, status={"capacity": capacity, "allocatable": capacity})
    volume = {"capacity": {"storage": "1Ti"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": f"/{zone}"}}
    create("PersistentVolume", f"volume-{ZONES.index(zone)}", spec=volume)


def evict(pod):
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}}
    path = f"/api/v1/namespaces/{NAMESPACE}/pods/{pod}/eviction"
    return attempt("kubectl", "create", "--raw", path, "--filename", "-", input=json.dumps(eviction))


class Kubelet:
    """Runs pods with their image, arguments, user, limit of memory, volumes and probes. Services become names in podman's DNS."""

    def __init__(self, directory):
        self.directory = directory
        run("podman", "network", "create", "pods")

    def start(self, pod):
        name, spec = pod["metadata"]["name"], pod["spec"]
        (container,), security = spec["containers"], spec["securityContext"]
        assert container["securityContext"]["readOnlyRootFilesystem"]
        options = ["--name", name, "--network", "pods", "--read-only", "--read-only-tmpfs=false", "--cap-drop", "all"]
        options += ["--user", f"{security['runAsUser']}:{security['runAsGroup']}", "--group-add", security["fsGroup"]]
        options += ["--memory", container["resources"]["limits"]["memory"].removesuffix("i")]
        for service in objects("services"):
            if service["spec"]["selector"].items() <= pod["metadata"]["labels"].items():
                options += ["--network-alias", service["metadata"]["name"]]
        volumes = {volume["name"]: volume for volume in spec["volumes"]}
        for mount in container["volumeMounts"]:
            source = self.volume(volumes[mount["name"]], security["fsGroup"])
            options += ["--volume", f"{source}:{mount['mountPath']}:{'ro' if mount.get('readOnly') else 'rw'}"]
        run("podman", "run", "--detach", *options, container["image"], *container["args"])

    def volume(self, volume, group):
        """Like those of a kubelet, it belongs to root and to the pod's group, and the files of a secret are links."""
        secret = volume.get("secret")
        directory = self.directory / (secret["secretName"] if secret else volume["persistentVolumeClaim"]["claimName"])
        if directory.exists():
            return directory
        directory.mkdir(parents=True)
        os.chown(directory, 0, group)
        directory.chmod(0o2775)
        if secret:
            (directory / "..data").mkdir()
            for key, text in json.loads(kubectl("get", "secret", secret["secretName"], "--output", "json"))["data"].items():
                (directory / "..data" / key).write_bytes(base64.b64decode(text))
                (directory / "..data" / key).chmod(secret["defaultMode"] | 0o440)
                (directory / key).symlink_to(f"..data/{key}")
        return directory

    def address(self, pod, port_name):
        (port,) = [port for port in pod["spec"]["containers"][0]["ports"] if port["name"] == port_name]
        return f"{inspect(pod['metadata']['name'], '.NetworkSettings.Networks.pods.IPAddress')}:{port['containerPort']}"

    def probe(self, pod, kind):
        request = pod["spec"]["containers"][0][kind]["httpGet"]
        return get(f"http://{self.address(pod, request['port'])}{request['path']}") is not None

    def report_ready(self, pod):
        name = pod["metadata"]["name"]
        wait_until(f"{name} is ready", lambda: self.probe(pod, "readinessProbe"))
        status = {"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}}
        kubectl("patch", "pod", name, "--subresource", "status", "--patch", json.dumps(status))

    def stop(self, name):
        run("podman", "stop", "--time", 30, name)
        assert inspect(name, ".State.ExitCode") == "0"
        run("podman", "rm", name)
        kubectl("delete", "pod", name, "--grace-period=0", "--force")
