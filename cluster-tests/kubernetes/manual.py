"""Runs the commands of the manual's Kubernetes pages as they are printed, in `restricted` namespaces, for chart-test.

`helm` gets one more file of values, with what differs in the test cluster, such as the endpoint of the bucket.
"""
import contextlib
import imaplib
import json
import os
import pathlib
import re
import smtplib
import ssl
import subprocess
import tempfile
import textwrap
import time
from collections.abc import Callable, Iterator
from typing import Any

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
START, OPERATE = "start/kubernetes.md", "operate/kubernetes.md"
TUTORIAL = "From nothing to a message"
USER = "ann@example.org"
UPGRADE = "helm upgrade sterna helm/sterna --reset-then-reuse-values --wait"
PRELUDE = """
helm() { case $1 in install | upgrade | template) command helm "$@" --values test.json ;; *) command helm "$@" ;; esac; }
curl() { command curl --noproxy '*' "$@" <<<"$password"; }
"""


def printed(page: str, heading: str) -> list[str]:
    """Returns the shell blocks of a section."""
    section = (ROOT / "docs" / page).read_text().split(f"## {heading}\n")[1].split("\n##")[0]
    return [textwrap.dedent(block) for block in re.findall(r"```sh\n(.*?) *```", section, re.DOTALL)]


def expect(found: object, wanted: object) -> None:
    if found != wanted:
        raise RuntimeError(f"expected {wanted}, found {found}")


class Site:
    """An operator's shell, with a namespace and a context of the same name."""

    def __init__(self, name: str, folder: pathlib.Path) -> None:
        self.name, self.folder, self.password = name, folder, "correct horse battery"
        self.values: dict[str, Any] = {
            "nodes": {"resources": {"requests": {"cpu": "10m"}}}, "frontends": {"resources": {"requests": {"cpu": "10m"}}},
            "config": {"server": {"closing_delay_seconds": 0}},
            # The test's cluster cannot pull public images.
            "rspamd": {"enabled": False}, "clamav": {"enabled": False}}
        (folder / "helm").symlink_to(ROOT / "helm")
        (folder / "kubeconfig").write_text(pathlib.Path(os.environ["KUBECONFIG"]).read_text())
        self.s3 = dict(line.split("=", 1) for line in self.run(f"{HERE}/cluster s3").splitlines())
        self.bucket = {"endpoint": self.s3["endpoint"], "plainHttp": True, "prefix": name}
        self.values["bodies"] = self.bucket

    def run(self, *scripts: str) -> str:
        (self.folder / "test.json").write_text(json.dumps(self.values))
        script = "\n".join(scripts)
        cache = os.environ.get("XDG_CACHE_HOME") or str(pathlib.Path.home() / ".cache")
        own = {"HOME": str(self.folder), "XDG_CACHE_HOME": cache, "KUBECONFIG": str(self.folder / "kubeconfig"), "password": self.password}
        # Without a terminal, curl reads the password from its input.
        done = subprocess.run(["timeout", "330", "bash", "-euo", "pipefail", "-c", PRELUDE + script], cwd=self.folder,
                              env=os.environ | own, capture_output=True, text=True, start_new_session=True, check=False)
        if done.returncode:
            raise RuntimeError(f"{script} failed:\n{done.stdout[-3000:]}{done.stderr[-3000:]}")
        return done.stdout

    def refuses(self, script: str, reason: str) -> None:
        answer = self.run(f"! {script} 2>&1")
        if reason not in answer:
            raise RuntimeError(f"{script} must fail with {reason!r}:\n{answer}")

    def until(self, condition: str) -> None:
        self.run(f"until {condition}; do ((SECONDS < 150)); sleep 1; done")

    def add_context(self, name: str, namespace: str) -> None:
        self.run(f"kubectl config set-context {name} --cluster sterna --user administrator --namespace {namespace}")

    def add_account(self) -> None:
        answer = self.run(printed(START, TUTORIAL)[3])
        self.password = re.findall(r"Its password is (\S+)", answer)[0]

    def install(self) -> None:
        """Installs three pods, and stores the message "first"."""
        self.run(printed(START, TUTORIAL)[2])
        self.add_account()
        self.send("first")
        self.await_voters()

    def await_voters(self) -> None:
        self.until(r"[ $(kubectl exec sterna-0 -- sterna cluster status | grep -cE '^(config|mail) .* \w+, \w+, \w+ ') = 2 ]")

    def await_restore_point(self) -> None:
        """Waits for a scheduled backup or restore point that begins after this call."""
        begin = time.time()
        while time.time() < begin + 240:
            listed = json.loads(self.run("kubectl exec sterna-0 -- sterna backup list --json"))
            times = [item["at"] for item in listed["items"]] + listed.get("restore_points", [])
            if max(times, default=0) > (begin + 1) * 1000:
                return
            time.sleep(2)
        raise RuntimeError("no restore point within four minutes")

    def field(self, what: str, path: str) -> str:
        return self.run(f"kubectl get {what} --output 'jsonpath={{{path}}}'")

    def send(self, subject: str, body: str = "hello") -> None:
        with smtplib.SMTP(self.field("pod/sterna-0", ".status.podIP"), 2525, "client.example.net", timeout=60) as server:
            server.sendmail("bob@example.net", [USER], f"From: bob@example.net\r\nSubject: {subject}\r\n\r\n{body}\r\n")

    def expect_mail(self, pod: str, *subjects: str) -> None:
        """Waits until INBOX has exactly these messages, and reads their bodies."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        with imaplib.IMAP4_SSL(self.field(f"pod/{pod}", ".status.podIP"), 2993, ssl_context=context, timeout=60) as client:
            client.login(USER, self.password)
            deadline = time.monotonic() + 60
            while int(client.select()[1][0] or 0) < len(subjects) and time.monotonic() < deadline:
                time.sleep(0.5)
            text = "".join(part[1].decode() for part in client.fetch("1:*", "(BODY.PEEK[])")[1] if isinstance(part, tuple))
        expect(sorted(re.findall(r"(?m)^Subject: (\w+)", text)), sorted(subjects))

    def stop(self) -> None:
        self.run("kubectl scale statefulset sterna --replicas=0",
                 "kubectl wait pod --selector app.kubernetes.io/name=sterna --for delete --timeout 2m")

    def start(self, count: int = 3) -> None:
        self.run(f"kubectl scale statefulset sterna --replicas={count}", "kubectl rollout status statefulset/sterna --timeout 3m")

    def await_status(self, *patterns: str, count: int = 3) -> None:
        """Waits until `sterna region status` matches all patterns in each pod."""
        for number in range(count):
            matches = " && ".join(f"grep -E '{pattern}' <<<$status" for pattern in patterns)
            self.until(f"status=$(kubectl exec sterna-{number} -- sterna region status | tee /dev/stderr) && {matches}")

    def await_standbys(self, *patterns: str, count: int = 3) -> None:
        current = [f"Copy of {copy}: +complete [0-9] seconds? ago" for copy in ("metadata", "bodies")]
        self.await_status(*current, "Held messages: +0", *patterns, count=count)

    def is_primary(self) -> bool:
        """Asks as a global balancer does."""
        address = self.field("service/sterna-health", ".spec.clusterIP")
        status = self.run(f"nsenter --net=/run/netns/sterna-node-1 curl --noproxy '*' --silent --max-time 10 --output /dev/null "
                          f"--write-out '%{{http_code}}' http://{address}:8427/health/primary")
        return {"200": True, "503": False}[status]

    def install_region(self, command: str, *primary: "Site") -> None:
        """Installs with the names that pods have in the test cluster. Later upgrades reuse them."""
        voters = [f"sterna-{number}.sterna-nodes.{site.name}.svc:8426" for site in primary for number in range(3)]
        self.values |= {"image": {"registry": "registry.example.org"}, "tls": {"certManager": {"issuer": ""}}, "region": {
            "domain": f"sterna-nodes.{self.name}.svc", "primary": voters, "service": {"type": ""}, "healthCheckers": ["0.0.0.0/0"]}}
        self.run(command)
        del self.values["region"]

    def restart(self) -> None:
        self.run("kubectl delete pod sterna-0")
        self.until("kubectl wait pod/sterna-0 --for condition=Ready")


@contextlib.contextmanager
def new_site(name: str) -> Iterator[Site]:
    with tempfile.TemporaryDirectory() as folder:
        site = Site(name, pathlib.Path(folder))
        commands = printed(START, TUTORIAL)[1].replace("namespace mail", f"namespace {name}")
        site.run(commands.replace("…", site.s3["access_key_id"], 1).replace("…", site.s3["secret_access_key"]),
                 f"kubectl label namespace {name} pod-security.kubernetes.io/enforce=restricted")
        try:
            yield site
        except (RuntimeError, OSError, imaplib.IMAP4.error) as error:
            logs = site.run("kubectl get pods --output wide",
                            "for pod in $(kubectl get pods --output name); do",
                            "kubectl logs $pod --all-containers --prefix --ignore-errors --tail 25 || true; done")
            raise RuntimeError(f"{error}\n{logs}") from error
        finally:
            site.run("kubectl delete service --all", f"kubectl delete namespace {name} --wait=false")


def prepare(program: pathlib.Path) -> None:
    """Provides the images and buckets that the manual names."""
    with tempfile.TemporaryDirectory() as folder:
        site = Site("none", pathlib.Path(folder))
        image = printed(START, TUTORIAL)[0].split()[-1].removeprefix("docker://")
        site.run(f"{HERE}/cluster image {image} {program}",
                 "apt-get download busybox-static && dpkg-deb --extract busybox-static*.deb package",
                 "install -D $(find package -path '*bin/busybox') tools/bin/busybox",
                 "for name in $(tools/bin/busybox --list | grep -vx busybox); do ln -s busybox tools/bin/$name; done",
                 f"{HERE}/cluster image busybox:1.37 tools")
        for suffix in ("", "-backup", "-south", "-north"):
            site.run("curl --fail --aws-sigv4 aws:amz:{region}:s3 --user {access_key_id}:{secret_access_key} --request PUT "
                     "--header x-amz-content-sha256:UNSIGNED-PAYLOAD {endpoint}/example-mail".format(**site.s3) + suffix)


def tutorial() -> None:
    """The first message, refused upgrades, larger volumes, files, more pods, and a second installation."""
    with new_site("tutorial") as site:
        _, _, install, _, message, _, _ = printed(START, TUTORIAL)
        expect("The backups are beside the bodies" in site.run(install), True)
        site.add_account()
        expect("3 vote" in site.run(*printed(OPERATE, "Status")), True)
        expect("It works." in site.run(message), True)
        site.refuses(f"{UPGRADE} --set nodes.count=1", "3 pods vote")
        site.refuses(f"{UPGRADE} --set bodies.bucket=other", "bodies.bucket would change")
        site.refuses(f"{UPGRADE} --set nodes.volume.size=40Gi", "#larger-volumes")
        pods = site.field("pod sterna-0 sterna-1 sterna-2", "..metadata.uid")
        site.run(*printed(OPERATE, "Larger volumes"))
        expect(site.field("pvc", "..requests.storage"), "40Gi 40Gi 40Gi")
        site.run(r"mkdir -p Maildir/{cur,new,tmp} && printf 'Subject: old\n\ntext\n' > Maildir/new/1", *printed(OPERATE, "Files"))
        site.run(*printed(OPERATE, "More pods"))
        expect(site.field("pod sterna-0 sterna-1 sterna-2", "..metadata.uid"), pods)
        site.expect_mail("sterna-4", "hello", "old")
        site.run(*printed(OPERATE, "Uninstall"), install.replace("--wait", ""))
        site.refuses("helm test sterna", "failed")
        site.bucket["prefix"] = "again"
        site.run(*printed(OPERATE, "Uninstall"), install)


def lost_machine() -> None:
    """The pod of a lost machine waits for a machine without a voter."""
    with new_site("machine") as site:
        site.install()
        machine = site.field("pod/sterna-2", ".spec.nodeName")
        site.run(f"{HERE}/cluster kill {machine}")
        try:
            site.run(*printed(OPERATE, "Machines"))
            site.until("kubectl get pod sterna-2 --output yaml | tr -s ' \\n' ' ' | grep 'match pod topology spread'")
            site.send("second")
        finally:
            site.run(f"{HERE}/cluster start {machine}", f"kubectl taint node {machine} node.kubernetes.io/out-of-service-")
        site.until("kubectl wait pod/sterna-2 --for condition=Ready")
        site.await_voters()
        expect(len(set(site.field("pods", "..spec.nodeName").split())), 3)
        site.expect_mail("sterna-2", "first", "second")


def restore_to_time() -> None:
    """Restores a backup that was made after a rotation of the key."""
    with new_site("restore") as site:
        site.values["adminApi"] = {"existingSecret": "admin"}
        site.run(printed(OPERATE, "GitOps")[0])
        site.install()
        old_key = site.run(printed(START, TUTORIAL)[6], "cat ~/cluster.key")
        expect("The cluster key is rotated." in site.run(*printed(OPERATE, "Rotate the cluster key")), True)
        expect(site.run("cat ~/cluster.key") == old_key, False)
        site.values["backup"] = site.bucket | {"intervalSeconds": 0}
        site.run(*printed(OPERATE, "Backups"), "kubectl exec sterna-0 -- sterna backup run")
        moment = int(time.time()) + 1
        site.until(f"(($(date +%s) > {moment}))")
        site.send("later")
        key, _, restore, finish = printed(OPERATE, "All volumes are lost")
        site.run("kubectl exec sterna-0 -- sterna backup run", "kubectl delete pvc --all --wait=false", "kubectl delete pod --all",
                 key, f"time=$(date --utc --date @{moment} +%FT%T)", restore)
        site.restart()
        site.run(finish)
        site.await_voters()
        site.expect_mail("sterna-2", "first")


def deleted_release() -> None:
    """With the README's values, the bucket and the recovery code bring the mail back. No command makes a backup."""
    with new_site("readme") as site:
        (install,) = re.findall(r"(?ms)^helm install .*?(?=^```)", (ROOT / "README.md").read_text())
        site.run(install)
        site.add_account()
        site.run(printed(START, TUTORIAL)[6])
        site.send("short")
        # This body is too long to be stored with the metadata.
        site.send("long", "\r\n".join(os.urandom(38).hex() for _ in range(10_000)))
        site.expect_mail("sterna-0", "short", "long")
        site.await_restore_point()
        site.run(*printed(OPERATE, "Uninstall"))
        expect(site.run("helm list --short", "kubectl get pvc,statefulset --output name"), "")
        key, restore, _, finish = printed(OPERATE, "All volumes are lost")
        site.run(key, restore)
        site.run(finish)
        site.await_voters()
        site.send("after")
        site.expect_mail("sterna-2", "short", "long", "after")


def one_pod_to_three() -> None:
    with new_site("grow") as site:
        del site.values["bodies"]
        site.run(printed(START, TUTORIAL)[2].splitlines()[0], "--set nodes.count=1")
        site.add_account()
        site.send("first")
        site.values["bodies"] = site.bucket
        site.refuses(f"{UPGRADE} --set bodies.bucket=example-mail", "would change from local to raft")
        *migrate, grow = printed(OPERATE, "From one pod to three")[0].splitlines()
        site.run(*migrate)
        site.send("second")
        site.restart()
        site.run(grow)
        site.await_voters()
        site.expect_mail("sterna-2", "first", "second")


def gitops() -> None:
    """A second `helm template | kubectl apply` adds a frontend and a Job, and restarts no pod. A third reverts a value."""
    with new_site("gitops") as site:
        secrets, sync = printed(OPERATE, "GitOps")
        site.values["backup"] = site.bucket | {"intervalSeconds": 0}
        done = "kubectl wait job --all --for condition=Complete --timeout 3m"
        site.run(secrets, sync, "kubectl rollout status statefulset/sterna", done)
        site.send("first")
        revision = site.field("statefulset/sterna", ".status.updateRevision")
        site.values["frontends"]["count"] = 1
        site.values["jobs"] = {"backup": {"args": ["backup", "run"]}}
        site.values["directory"] = {"content": {"aliases": {"info@example.org": ["moved@elsewhere.example"]}}}
        site.run(sync, "kubectl rollout status deployment/sterna-frontend --timeout 60s", done,
                 "kubectl exec sterna-0 -- sterna backup verify",
                 "kubectl exec sterna-0 -- sterna export --directory | grep 'server = true'")
        del site.values["directory"]
        expect("moved@" in site.run(sync, done, "kubectl exec sterna-0 -- sterna export --directory"), False)
        expect(site.field("statefulset/sterna", ".status.updateRevision"), revision)
        site.expect_mail(site.field("pod --selector app.kubernetes.io/component=frontend", "..metadata.name"), "first")
        site.refuses(f"curl --max-time 2 http://{site.field('pod/sterna-0', '.status.podIP')}:8429/health/live", "(28)")


def two_regions() -> None:
    """Three pods in each region: a switch and back, a promotion, the return of the old region, and a failover."""
    with new_site("south") as south, new_site("north") as north:
        secrets, installs = printed(OPERATE, "Install two regions")
        for site in (south, north):
            site.values |= {"bodies": south.bucket, "standbyBodies": north.bucket}
            site.run("secret=the-same-secret-in-both-regions", secrets)
        south.install_region(installs.splitlines()[0])
        north.install_region(installs.splitlines()[1], south)
        south.add_account()
        north.password = south.password
        north.send("first")
        switch_and_back(south, north)
        promote_and_return(south, north)
        fail_over(north, south)


def switch_and_back(south: Site, north: Site) -> None:
    """South has a frontend, and loses a volume while its values still name its own pods as the voters."""
    (switch,) = printed(OPERATE, "Switch regions")
    south.run(f"{UPGRADE} --set frontends.count=1")
    north.await_standbys()
    _, *promote, log = printed(OPERATE, "Promote a region")[0].splitlines()
    north.refuses("{ time=$(date --utc --date '9 minutes' +%FT%R); " + "\n".join(promote) + "; }", "sterna-promote")
    expect("the primary region still runs" in north.run(log), True)
    expect((south.is_primary(), north.is_primary()), (True, False))
    expect("Region north is the primary one now." in south.run(switch), True)
    north.await_voters()
    south.await_standbys()
    expect((south.is_primary(), north.is_primary()), (False, True))
    for site in (south, north):
        expect(set(site.field("pod --selector app.kubernetes.io/name=sterna", "..restartCount").split()), {"0"})
        site.run("helm test sterna --logs")
    north.refuses(f"{UPGRADE} --set nodes.count=1", "3 pods of this region vote")
    south.send("switched")
    north.expect_mail("sterna-2", "first", "switched")
    south.expect_mail(south.field("pod --selector app.kubernetes.io/component=frontend", "..metadata.name"), "first", "switched")
    south.run(f"{UPGRADE} --set frontends.count=0", "kubectl delete pvc data-sterna-0 --wait=false", "kubectl delete pod sterna-0")
    south.await_standbys()
    north.until("kubectl exec sterna-0 -- sterna cluster status | grep 'sterna-0.sterna-nodes.south.* removed'")
    expect("Region south is the primary one now." in north.run(switch.replace("north", "south")), True)
    south.await_voters()
    north.await_standbys()


def promote_and_return(south: Site, north: Site) -> None:
    """North lacks one message when it is promoted. South returns with it, and is then installed on empty volumes."""
    north.stop()
    south.send("unseen")
    south.expect_mail("sterna-0", "first", "switched", "unseen")
    south.stop()
    north.start()
    north.send("held")
    expect("Region north is the primary one now." in north.run(*printed(OPERATE, "Promote a region")), True)
    north.await_voters()
    north.expect_mail("sterna-2", "first", "switched", "held")
    south.start()
    north.expect_mail("sterna-1", "first", "switched", "held", "unseen")
    south.await_standbys()
    forget, install = printed(OPERATE, "After a promotion")
    south.run(*printed(OPERATE, "Uninstall"))
    north.run(forget)
    south.install_region(install.replace("north.example.org", f"sterna-nodes.{north.name}.svc"))
    south.await_standbys()


def fail_over(primary: Site, standby: Site) -> None:
    """The standby takes over without a command. The lost region's values, which name old Jobs, do not undo that."""
    with new_site("witness") as third:
        secret, install, enable = printed(OPERATE, "Automatic failover")
        third.values = {"image": {"registry": "registry.example.org"}}
        for site in (third, primary, standby):
            site.run("secret=the-secret-of-the-witness", secret)
        third.run(install)
        for site in (primary, standby):
            site.run(enable.replace("witness.example.net", f"sterna-witness.{third.name}.svc"))
        standby.await_standbys("Failover: +automatic")
        primary.stop()
        standby.await_status("the primary one")
        standby.send("failover")
        standby.expect_mail("sterna-2", "first", "switched", "held", "unseen", "failover")
        primary.start()
        primary.await_standbys("Failover: +automatic")
        stale = "jobs.switch.args={region,switch,north},jobs.switch.notAfter=2020-01-01T00:00"
        expect("jobs.switch does not run" in primary.run(f"{UPGRADE} --wait-for-jobs --set '{stale}'"), True)
        # As after a rollback, the Job is created from a stored manifest whose time has passed.
        current = stale.replace("2020-01-01T00:00", "$time")
        primary.run("time=$(date --utc --date '9 minutes' +%FT%R)", "helm get values sterna --output yaml > installed.yaml",
                    f'helm template sterna helm/sterna --values installed.yaml --set "{current},jobs.promote=null" '
                    '--show-only templates/jobs.yaml | sed "s/$time/2020-01-01T00:00/" | kubectl create --filename -')
        primary.until("kubectl logs --selector app.kubernetes.io/component=switch | grep 'not-after has passed'")
        expect((primary.is_primary(), standby.is_primary()), (False, True))


def stopped_standby() -> None:
    """With the values of the first chart: promotes one pod that lacks a message, merges that message, and adds pods."""
    with new_site("old-south") as south, new_site("old-north") as north:
        secrets, installs = printed(OPERATE, "Install two regions")
        south.values["standbyBodies"] = {"bucket": ""}
        north.values["bodies"] = south.bucket
        north.values["config"]["standby"] = {"bodies": {"endpoint": north.s3["endpoint"], "plain_http": True, "prefix": north.name}}
        north.run("kubectl create secret generic own-bucket --from-literal=keys='aws_access_key_id={access_key_id}\n"
                  "aws_secret_access_key={secret_access_key}'".format(**north.s3))
        for site in (south, north):
            site.run("secret=the-same-secret-in-both-regions", secrets)
            north.add_context(site.name.removeprefix("old-"), site.name)
        south.install_region(installs.split("#")[0] + "--set region.standby=false")
        north.install_region(f"helm install sterna helm/sterna --wait --values {HERE}/first-standby.yaml", south)
        south.add_account()
        north.password = south.password
        north.await_standbys(count=1)
        north.send("first")
        north.await_standbys(count=1)
        north.stop()
        south.send("unseen")
        south.expect_mail("sterna-0", "first", "unseen")
        south.stop()
        north.start(1)
        promote, finish = printed(OPERATE, "Promote one pod")
        log = north.run(promote)
        expect(("is the primary one now" in log, "cannot be changed" in log), (True, False))
        north.restart()
        north.expect_mail("sterna-0", "first")
        north.run(finish, *printed(OPERATE, "Merge the old region"))
        north.run(f"{UPGRADE} --set nodes.count=3,config.standby=null,bodies.bucket=example-mail-north,bodies.prefix={north.name}")
        north.await_voters()
        north.expect_mail("sterna-2", "first", "unseen")


CASES: dict[str, Callable[[], None]] = {
    "tutorial": tutorial, "restore to a time": restore_to_time, "one pod to three": one_pod_to_three, "gitops": gitops,
    "two regions": two_regions, "stopped standby": stopped_standby, "lost machine": lost_machine,
    "deleted release": deleted_release}
