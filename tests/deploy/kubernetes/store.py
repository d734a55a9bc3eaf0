"""The object store of the archive: a MinIO outside Kubernetes."""

import os
import subprocess

from kubectl import kubectl
from kubernetes import HUB, STATE
from support import get, wait_until

ADDRESS = f"{HUB}:9000"
ACCESS_KEY, SECRET_KEY = "test-key", "test-secret"
VARIABLES = {"AWS_ENDPOINT_URL": f"http://{ADDRESS}", "AWS_ACCESS_KEY_ID": ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": SECRET_KEY}


def start() -> None:
    """Serves the bucket of the sample inventory, and gives its credentials to the archiver and to the operator."""
    (STATE / "objects/quorate-archive").mkdir(parents=True)
    settings = {"MINIO_ROOT_USER": ACCESS_KEY, "MINIO_ROOT_PASSWORD": SECRET_KEY}
    settings |= {f"MINIO_{name}": "off" for name in ["UPDATE", "CALLHOME_ENABLE", "BROWSER"]}
    with (STATE / "log/minio.log").open("w") as log:
        command = ["minio", "server", "objects", "--quiet", "--address", ADDRESS]
        subprocess.Popen(command, cwd=STATE, env=os.environ | settings, stdout=log, stderr=log)
    wait_until("MinIO serves", lambda: get(f"http://{ADDRESS}/minio/health/cluster") is not None)
    os.environ |= VARIABLES
    literals = [f"--from-literal={name}={value}" for name, value in VARIABLES.items()]
    kubectl("create", "secret", "generic", "quorate-archive-credentials", *literals)
