"""The form that Helm installs: three pods and a bucket, in the cluster of `cluster-tests/kubernetes/cluster`."""

import json
import os
import re
import secrets
import shutil
import socket
from argparse import Namespace
from contextlib import ExitStack, suppress
from pathlib import Path

from installation import PORTS, Installation, Json
from peers import HOST_NAME, Peers
from programs import CommandFailed, run, wait_for

ROOT = Path(__file__).resolve().parents[2]
CLUSTER = ROOT / "cluster-tests/kubernetes/cluster"
# The folder of that script, and the address at which its pods reach this machine.
STATE = Path("/var/lib/sterna-kubernetes")
HOST_ADDRESS = "10.89.0.254"
PODS = ["sterna-0", "sterna-1", "sterna-2"]
# The first start of the cluster installs Kubernetes.
INSTALL_SECONDS = 900


def is_cluster_up() -> bool:
    with suppress(CommandFailed):
        return (STATE / "kubeconfig").exists() and run("kubectl", "get", "--raw", "/livez") == "ok"
    return False


class Chart(Installation):
    """The balancer has an address on each machine, which leads to the pod on that machine."""

    def __init__(self, options: Namespace, folder: Path, cleanup: ExitStack) -> None:
        run(CLUSTER, "check")
        [tools] = re.findall(r"PATH=(.*)/bin:", run(CLUSTER, "tools", seconds=INSTALL_SECONDS))
        os.environ["PATH"] = f"{tools}/bin:{tools}/debian/usr/bin:{os.environ['PATH']}"
        os.environ["KUBECONFIG"] = str(STATE / "kubeconfig")
        self.name = f"tour-{secrets.token_hex(4)}"
        self.s3 = dict(line.split("=", 1) for line in run(CLUSTER, "s3").splitlines())
        if is_cluster_up():
            cleanup.callback(self.remove)
        else:
            cleanup.callback(run, CLUSTER, "down")
            run(CLUSTER, "up", seconds=INSTALL_SECONDS)
        super().__init__(Peers(HOST_ADDRESS, folder, cleanup), [])
        run("strip", "--strip-debug", "-o", folder / "sterna", options.program)
        run(CLUSTER, "image", "sterna:tour", folder / "sterna", seconds=INSTALL_SECONDS)
        self.prepare_namespace(folder)
        self.logs: Path | None = options.logs
        cleanup.callback(self.save_logs, PODS)
        run("helm", "install", "sterna", ROOT / "helm/sterna", "--namespace", self.name, "--wait", "--timeout", "300s",
            "--values", "-", text=json.dumps(self.values()), seconds=INSTALL_SECONDS)
        self.addresses = [self.await_ready(pod) for pod in PODS]
        self.await_voters()

    def kubectl(self, *arguments: str, text: str = "") -> str:
        return run("kubectl", "--namespace", self.name, *arguments, text=text)

    def get(self, kind: str, name: str) -> Json:
        return json.loads(self.kubectl("get", kind, name, "--output", "json"))

    def prepare_namespace(self, folder: Path) -> None:
        self.kubectl("create", "namespace", self.name)
        self.kubectl("label", "namespace", self.name, "pod-security.kubernetes.io/enforce=restricted")
        self.kubectl("create", "secret", "generic", "bucket", f"--from-literal=AWS_ACCESS_KEY_ID={self.s3['access_key_id']}",
                     f"--from-literal=AWS_SECRET_ACCESS_KEY={self.s3['secret_access_key']}")
        self.kubectl("create", "secret", "tls", "tls", f"--cert={folder}/tls.crt", f"--key={folder}/tls.key")
        self.kubectl("create", "configmap", "peers", f"--from-file={folder}/ca.crt")

    def values(self) -> Json:
        bucket = {name: self.s3[name] for name in ("bucket", "region", "endpoint")} | {"plainHttp": True}
        return {
            "hostName": HOST_NAME,
            "image": {"tag": "tour"},
            "nodes": {"volume": {"size": "1Gi"}, "resources": {"requests": {"cpu": "50m", "memory": "128Mi"}}},
            "bodies": bucket | {"prefix": f"{self.name}/bodies", "credentials": {"existingSecret": "bucket"}},
            "backup": bucket | {"prefix": f"{self.name}/backup", "intervalSeconds": 0},
            "tls": {"existingSecret": "tls"},
            "mail": {"ports": PORTS},
            "jmap": {"public": True},
            "dav": {"public": True},
            "webmail": {"public": True},
            # This value also serves the console and the admin API on the balancer.
            "ingress": {"host": HOST_NAME},
            "extraVolumes": [{"name": "peers", "configMap": {"name": "peers"}}],
            "extraVolumeMounts": [{"name": "peers", "mountPath": "/run/peers"}],
            "config": self.peers.settings("/run/peers/ca.crt"),
        }

    def await_ready(self, pod: str) -> str:
        """Returns the address of the balancer that leads to a pod, once it does."""

        def address() -> str | None:
            status = self.get("pod", pod)["status"]
            if not any(one["type"] == "Ready" and one["status"] == "True" for one in status.get("conditions", [])):
                return None
            socket.create_connection((status["hostIP"], PORTS["https"]), timeout=1).close()
            return str(status["hostIP"])

        return wait_for(f"the pod {pod}", address, (OSError, CommandFailed), pause=1)

    def command(self, node: int, arguments: list[str], text: str = "") -> str:
        return self.kubectl("exec", "--stdin", PODS[node], "--", "sterna", *arguments, text=text)

    def kill(self, node: int) -> None:
        """Kills the container first, because even a forced deletion begins with SIGTERM."""
        self.save_logs([PODS[node]])
        pod = self.get("pod", PODS[node])
        container = pod["status"]["containerStatuses"][0]["containerID"].removeprefix("containerd://")
        runtime = STATE / pod["spec"]["nodeName"] / "run/containerd/containerd.sock"
        run("ctr", "--address", runtime, "--namespace", "k8s.io", "tasks", "kill", "--signal", "SIGKILL", container)
        self.kubectl("delete", "pod", PODS[node], "--grace-period=0", "--force")

    def revive(self, node: int) -> None:
        self.await_ready(PODS[node])

    def save_logs(self, pods: list[str]) -> None:
        if self.logs:
            for pod in pods:
                with (self.logs / f"{pod}.log").open("a") as log, suppress(CommandFailed):
                    log.write(self.kubectl("logs", pod))

    def remove(self) -> None:
        """Removes the installation from a cluster that stays up."""
        self.kubectl("delete", "namespace", self.name, "--ignore-not-found")
        shutil.rmtree(STATE / "control/s3" / self.s3["bucket"] / self.name, ignore_errors=True)
