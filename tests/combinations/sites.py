"""The controllers on which the rows run.

Each row runs as root in its own namespaces, so it may use fixed paths, ports and accounts.
All of its processes end with it. The home directory is /mnt.
/srv has the executables, the control files and the state of other machines.
"""

import contextlib
import glob
import json
import os
import re
import signal
import socket
import subprocess
import time
import uuid
from pathlib import Path

from image import APPTAINER

SLOWNESS = int(os.environ.get("CK_TIMEOUT_MULTIPLIER", 1))
PATIENCE_S = min(30 * SLOWNESS, 180)
HOME, PROJECT, BIN, CONTROL = Path("/mnt"), Path("/mnt/project"), Path("/srv/install"), Path("/srv/control")
CHECKOUT = Path("/srv/checkout")  # enter_machine() may hide its own path
ACCOUNTS = {"root": (0, HOME), "ada": (5001, HOME), "bob": (5002, Path("/srv/bob"))}
CLASSES = "classes: [public, internal, confidential, restricted]"


class Failure(Exception):
    pass


def wait_for(what, condition):
    deadline, pause = time.monotonic() + PATIENCE_S, 0.02
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise Failure(f"waited {PATIENCE_S} s for {what}")
        time.sleep(pause)
        pause = min(pause * 1.5, 0.25)
    return result


def shell(script):
    subprocess.run(["sh", "-ec", script], check=True, stdin=subprocess.DEVNULL)


def is_running(command):
    wanted = "\0".join(command[1:]) + "\0"
    for file in Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            if file.read_text(errors="replace").partition("\0")[2].startswith(wanted):
                return True
    return False


def processes_with_file(pattern):
    """Maps each process that has such a file open to a path of that file."""
    found = {}
    for process in Path("/proc").glob("[0-9]*"):
        for link in glob.glob(f"{process}/fd/*"):
            with contextlib.suppress(OSError):
                if re.search(pattern, os.readlink(link)):
                    found[int(process.name)] = Path(link)
    return found


def supervisors_of(job):
    """Maps the wafer-run processes of a job to their record in the spool."""
    return processes_with_file(rf"/attempts/{job}\.[0-9.]+/state$")


def kill_all(processes):
    for process in sorted(processes):
        with contextlib.suppress(ProcessLookupError):
            os.kill(process, signal.SIGKILL)


def enter_machine(folder, install):
    """Sets up the row's namespaces. The source and the build may be below a directory that this hides."""
    users = "".join(f"{name}:*:{uid}:{uid}::{home}:/bin/bash\n" for name, (uid, home) in ACCOUNTS.items())
    (folder / "passwd").write_text(users + Path("/etc/passwd").read_text())
    (folder / "hosts").write_text("127.0.0.1 localhost desk\n")
    os.umask(0o022)
    if APPTAINER.exists():
        # By default, Apptainer fails for a root that lacks any capability, as on many CI machines.
        shell(f"""cd '{folder}'; mkdir apptainer; mount --bind '{APPTAINER}' apptainer
            conf=apptainer/etc/apptainer/apptainer.conf
            sed '/^root default capabilities/s/full/no/' $conf >apptainer.conf; mount --bind apptainer.conf $conf""")
    shell(f"""cd '{folder}'; mkdir home install checkout; mkdir -m 1777 tmp; mkdir -m 777 control
        install -d -o 5002 bob; hostname desk; ip link set lo up; ip address add 192.0.2.1/32 dev lo
        mount --bind '{install}' install; mount -o bind,ro '{Path(__file__).resolve().parents[2]}' checkout
        mount --rbind . /srv; cd /srv
        mount --bind passwd /etc/passwd; mount --bind hosts /etc/hosts; mount --bind home /mnt
        mount --bind tmp /tmp; mount -t tmpfs -o mode=755 none /run""")
    os.chdir("/srv")


def add_gpus(directory, count):
    directory.mkdir(parents=True, exist_ok=True)
    indices = " ".join(map(str, range(count)))
    tool = directory / "nvidia-smi"
    tool.write_text((BIN / "source/nvidia-smi").read_text().replace("in 0 1 2 3 4 5 6 7", f"in {indices}"))
    tool.chmod(0o755)


class Personal:
    """`wafer up` on a workstation with four GPUs."""

    user = neighbour = operator = "ada"
    policies = HOME / ".config/waferd/desk"
    state = HOME / ".local/state/waferd/desk"
    peer = None  # the file of tests/peers that the site needs
    gpu_count = 4
    slurm_pool = ""
    anywhere = []  # the flags that let a job run on every host

    def __init__(self):
        # The command line leaks nothing that matters here, and the search for leaks is slow.
        self.environment = {
            "PATH": f"{BIN}:/srv/driver:/usr/bin:/bin:/srv/apptainer/bin",
            "ASAN_OPTIONS": "detect_leaks=0:abort_on_error=1",
        }
        self.quota, self.serial = {}, 1
        self.said = ""  # the standard error of the commands

    def call(self, *words, user=None, check=True, quiet=False):
        uid, home = ACCOUNTS[user or self.user]
        words = [str(word) for word in words]
        done = subprocess.run(
            words, user=uid, group=uid, extra_groups=[], cwd=PROJECT if home == HOME else home,
            env={"HOME": str(home), **self.environment}, stdin=subprocess.DEVNULL, capture_output=True, text=True,
            timeout=2 * PATIENCE_S,
        )  # fmt: skip
        self.said += done.stderr
        if not quiet:
            print(f"{time.strftime('%T')} {user or self.user}$ {' '.join(words)}\n{done.stdout}{done.stderr}", end="")
        if check and done.returncode:
            raise Failure(f"{' '.join(words)}: exit status {done.returncode}: {done.stderr.strip()}")
        return done

    def wafer(self, *words, **options):
        return self.call("wafer", *words, **options)

    def query(self, *words, user=None):
        return json.loads(self.wafer("-o", "json", *words, user=user, quiet=True).stdout)

    def systems(self):
        return self.query("system", "ls", user=self.operator)["items"]

    def make_project(self, home=HOME):
        shell(f"""mkdir -p {home}/project; cp {BIN}/source/train.sh {home}/project
            chown -R {ACCOUNTS[self.user][0]} {home}""")

    def up(self, *flags):
        return self.wafer("up", "--timeout", f"{PATIENCE_S}s", *flags).stdout

    def start(self, job):
        add_gpus(Path("/srv/driver"), self.gpu_count)
        self.make_project()
        self.up()

    def set_quota(self, **limits):
        """Replaces the scheduling policy. Jobs of priority p1 can always preempt the others."""
        self.quota.update(limits)
        self.serial += 1
        policy = {"apiVersion": "wafer/v1", "kind": "Scheduling", "serial": self.serial}
        policy |= {"preempt": {"by": "p1", "of": "p2"}, "quotas": [{"every": "user", **self.quota}]}
        (self.policies / "scheduling.yaml").write_text(json.dumps(policy))
        self.wafer("policy", "reload", user=self.operator)

    def accept_restricted_data(self):
        file = self.policies / "waferd.yaml"
        file.write_text(re.sub(r"(?m)^( +)platform: .*", rf"\g<0>\n\1{CLASSES}", file.read_text()))
        self.up()

    def fill_vault(self):
        """Lowers the limit below the earlier job's model. Backups are skipped once the vault can free nothing more."""
        self.set_quota(storage="1M")
        probe = [
            "run",
            "-qd",
            "--wait",
            "--queue",
            "wafer",
            "--output-dir",
            "probe",
            "sh",
            "-c",
            "date >probe/model.pt",
        ]
        wait_for("the vault to be full", lambda: self.has_skipped_backup(self.wafer(*probe).stdout.split()[0]))

    def has_skipped_backup(self, job):
        return "skipped" in self.wafer("logs", job, quiet=True).stdout

    def free_vault(self, job):
        """A backup is freed if the controller can see the originals. That may take the vault several passes."""
        self.fill_vault()
        if job.has_output_dir and self.home_of(job.task.show()["queue"]) == HOME:
            wait_for("the vault to free the job's backup", lambda: not self.backed_up_step(job.task.id))

    def backups(self, job):
        return [item for item in self.query("ckpt", "ls", job)["items"] if item["state"] == "VERIFIED"]

    def backed_up_step(self, job):
        return max((item["step"] for item in self.backups(job)), default=0)

    def controller_process(self):
        with socket.socket(socket.AF_UNIX) as client:
            client.connect(str(self.state / "waferd.sock"))
            return int.from_bytes(client.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12)[:4], "little")

    @contextlib.contextmanager
    def controller_away(self):
        process = self.controller_process()
        os.kill(process, signal.SIGKILL)
        wait_for("the controller to exit", lambda: not Path(f"/proc/{process}").exists())
        yield
        self.up()

    def crash_host(self, job):
        """Kills the job's supervisors and their agent, which the controller restarts. The bystander is spared."""
        kill_all(processes_with_file(rf"/attempts/{job}\.[0-9.]+/log$"))

    def gpus_of_host(self, pool):
        return self.gpu_count

    def gpus_of_system(self, pool):
        return int(pool == "gpu")

    def fallback_of(self, pool):
        return "gpu" if pool == "wafer" else "wafer"

    def one_system(self, pool):
        """Returns the flags for a small job in that pool."""
        return ["--queue", pool, *(["--gpus", "1"] if self.gpus_of_system(pool) else []), *self.anywhere]

    def let_run(self, task):
        """Waits while the controller is away."""
        wait_for("the next save", lambda: len(task.trace("waits")) > 1)

    def request(self, job):
        """Adapts the job's request to this site."""

    def home_of(self, pool):
        """Returns the directory that the jobs of a pool see as /mnt."""
        return HOME


class Upgraded(Personal):
    """The personal controller that release 0.4.0 left in tests/compat, with a job that resumes at the start."""

    user = neighbour = operator = "root"

    def start(self, job):
        shell(f"tar --no-same-owner --xattrs --strip-components=1 -xzf {BIN}/source/0.4.0-personal.tar.gz -C {HOME}")
        super().start(job)
        self.wafer("wait", "--timeout", f"{PATIENCE_S}s", 3)


class AddedHost(Personal):
    """A laptop without GPUs, and `wafer up --host` for a server that has its own home directory."""

    peer = "sshd"
    lease_s = 9 + SLOWNESS

    def start(self, job):
        self.make_project()
        server = Path("/srv/server")
        add_gpus(server / "driver", self.gpu_count)
        (server / "home").mkdir()
        (server / "home/.profile").write_text(f"PATH={server}/driver:$PATH\n")
        (server / "machine-id").write_text(f"{uuid.uuid4().hex}\n")
        (server / "boot_id").write_text(f"{uuid.uuid4()}\n")
        # Without a snapshot, the user keeps a second copy of the code at the same path.
        same_paths = [] if job.has_snapshot else ["--set", "same_paths=true"]
        if same_paths:
            self.make_project(server / "home")
        else:
            self.anywhere = ["--snapshot"]
        shell(f""". {BIN}/source/sshd.sh; sshd_prepare {server}/ssh; cd {server}; mkdir -m 1777 tmp; mkdir {HOME}/.ssh
            cp ssh/key {HOME}/.ssh/id_ed25519; echo "server $(cat ssh/host_key.pub)" >{HOME}/.ssh/known_hosts
            printf 'Host server\\nHostName 127.0.0.1\\nHostKeyAlias server\\n' >{HOME}/.ssh/config
            chown -R 5001 {HOME} home
            unshare --mount --uts sh -ec 'hostname server; mount --bind home {HOME}; mount --bind tmp /tmp
                [ ! -e /etc/machine-id ] || mount --bind machine-id /etc/machine-id
                mkdir proc; mount -t proc none proc  # Apptainer needs one of which no file is covered
                mount --bind boot_id /proc/sys/kernel/random/boot_id
                "$(command -v sshd)" -f {server}/ssh/sshd_config -E {server}/ssh/log -o ListenAddress=127.0.0.1'""")
        wait_for("sshd", Path("/run/sshd.pid").exists)
        shell("mount -t tmpfs -o mode=755 none /sys/class")  # it hides this machine's battery
        self.up()
        if job.row.event == "away":
            Path("/sys/class/power_supply/BAT0").mkdir(parents=True)
            if same_paths:  # the bystander follows the advice of the warning
                self.anywhere = ["--set", "program.on_lost_contact=continue"]
            with (self.policies / "waferd.yaml").open("a") as file:
                file.write(f"lease: {self.lease_s}s\nprogram_lease: {self.lease_s}s\n")
        self.up("--host", "server", *same_paths)
        self.wafer(
            "system", "drain", *(s["name"] for s in self.systems() if (s["pool"], s["host"]) == ("cpu", "local"))
        )

    def gpus_of_host(self, pool):
        return 0 if pool == "wafer" else self.gpu_count

    def home_of(self, pool):
        return HOME if pool == "wafer" else Path("/srv/server/home")

    @contextlib.contextmanager
    def controller_away(self):
        """The laptop sleeps for longer than the leases."""
        process = self.controller_process()
        os.kill(process, signal.SIGSTOP)
        yield
        os.kill(process, signal.SIGCONT)

    def let_run(self, task):
        time.sleep(self.lease_s + 5)


class SlurmPool(Personal):
    """`wafer up --slurm` with the cluster of tests/peers/cluster.sh. It has GPUs unless the job asks for CPUs."""

    peer = "cluster"
    slurm_pool = "gpu"

    def start(self, job):
        self.gpu_count = 0 if job.row.on == "cpus" else 4
        self.start_cluster(job, nodes=1)

    def start_cluster(self, job, nodes):
        self.make_project()
        shares = [path for path in (CONTROL, BIN / "image.sqsh", Path("/srv/apptainer")) if path.exists()]
        shell(f"""cluster_peers={BIN}/source cluster_gpus={self.gpu_count} cluster_shares='{" ".join(map(str, shares))}'
            . $cluster_peers/cluster.sh; cluster_start /srv/cluster {nodes}; cluster_admit {HOME}
            echo 'PATH=$PATH:/srv/apptainer/bin' >>/srv/cluster/home/.profile""")
        if job.has_snapshot or job.row.files == "sync":
            self.anywhere = ["--snapshot"]
        else:  # the user keeps a second copy of the code at the same path
            self.make_project(self.home_of(self.slurm_pool))
            shell(f""". {BIN}/source/cluster.sh; cluster_dir=/srv/cluster
                cluster_run sh -ec 'ln -s /u/grace {HOME}; chown -R grace /u/grace'""")
        self.up("--slurm", "cluster", "--set", "poll=1s", "--set", "nodes=4")

    def home_of(self, pool):
        return Path("/srv/cluster/home") if pool == self.slurm_pool else HOME

    def gpus_of_host(self, pool):
        return self.gpu_count if pool == "gpu" else 0

    gpus_of_system = gpus_of_host

    def crash_host(self, job):
        """Spares the agent, because the lease of a lost one would outlast the test."""
        kill_all(supervisors_of(job))

    def request(self, job):
        if job.row.on == "cpus":
            job.request("gpu", gpus=0, flags=["--queue", "gpu"], directive="--partition=gpu")
        elif job.row.on == "two-gpus":
            keys = {"queue": "gpu", "program.gpus_per_system": 2, "program.ranks_per_system": 2}
            job.devices = job.devices._replace(keys=keys)


class LargerNodes(SlurmPool):
    """A workstation with four GPUs, whose jobs fall back to a Slurm pool with four GPUs in each of two nodes."""

    slurm_pool = "cluster"

    def start(self, job):
        add_gpus(Path("/srv/driver"), self.gpu_count)
        self.start_cluster(job, nodes=2)

    def fallback_of(self, pool):
        return "cluster"

    def gpus_of_host(self, pool):
        return self.gpu_count

    def gpus_of_system(self, pool):
        return {"gpu": 1, "cluster": self.gpu_count}.get(pool, 0)

    def request(self, job):
        """A job file counts in systems, unless it says otherwise."""
        if job.row.event == "fallback" and job.devices.gpus:
            job.devices.keys["fallback.keep"] = "same_gpus"


class Site(Personal):
    """A controller of root for two users, and two hosts in a fabric. Each has two GPUs, and they share /mnt."""

    user, neighbour, operator = "ada", "bob", "root"
    policies, state = Path("/srv/site/policies"), Path("/srv/site")
    gpu_count = 2

    def start(self, job):
        self.make_project()
        self.policies.mkdir(parents=True)
        self.environment["WAFER_SOCKET"] = str(self.state / "waferd.sock")
        roles = (BIN / "source/roles.yaml").read_text()
        (self.policies / "roles.yaml").write_text(roles.replace("clearance: internal", "clearance: restricted"))
        (self.state / "waferd.yaml").write_text(f"""
            apiVersion: wafer/v1
            kind: Site
            state_dir: {self.state}/state
            vault_dir: {self.state}/vault
            socket: {self.state}/waferd.sock
            agent_socket: {self.state}/agent.sock
            platforms_dir: {BIN}/policies/platforms
            policies_dir: {self.policies}
            remote: {{listen: "127.0.0.1:7411", hosts_dir: {self.state}/hosts}}
            pools:
              - {{name: gpu, platform: h100x8, per_gpu: true, {CLASSES}}}
              - {{name: wafer, platform: cs3, {CLASSES}}}
              - {{name: cpu, platform: cpu, {CLASSES}}}
            """)
        self.up()
        self.agents = {}
        for host in "ab":
            self.add_host(host)
        wait_for("both hosts", lambda: sum(system["state"] == "UP" for system in self.systems()) == 12)

    def spawn(self, name, *words, **variables):
        with (self.state / f"{name}.log").open("a") as log:
            environment = self.environment | variables
            return subprocess.Popen(words, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def up(self):
        self.controller = self.spawn("waferd", "waferd", "--config", self.state / "waferd.yaml")
        wait_for("the controller", lambda: not self.wafer("ls", check=False, quiet=True).returncode)

    def add_host(self, host):
        def enroll(*words):
            return self.call("wafer-enroll", "--config", self.state / "waferd.yaml", *words, user="root").stdout.strip()

        add_gpus(self.state / host, self.gpu_count)
        self.agents[host] = self.spawn(
            host, "wafer-agent", "--host", host, "--controller", "127.0.0.1:7411", "--controller-key", enroll(),
            "--key-file", self.state / host / "key", "--spool", self.state / host / "spool",
            "--platforms", BIN / "policies/platforms", f"--pool=gpu=h100x8:auto:{host}-g",
            f"--pool=wafer=cs3:2:{host}-s", f"--pool=cpu=cpu:2:{host}-c", "--env=wafer:CUDA_VISIBLE_DEVICES=",
            WAFER_RUN_NVIDIA_SMI=str(self.state / host / "nvidia-smi"),
        )  # fmt: skip
        log = self.state / f"{host}.log"
        key = wait_for("the key of a host", lambda: re.search(r"has the public key (\S+)\n", log.read_text()))
        enroll("--fabric", "one", host, key[1], "gpu", "wafer", "cpu")

    def crash_host(self, job):
        super().crash_host(job)
        for host, agent in self.agents.items():
            agent.kill()
            agent.wait()
            self.spawn(host, *agent.args, WAFER_RUN_NVIDIA_SMI=str(self.state / host / "nvidia-smi"))

    def accept_restricted_data(self):
        pass

    def fill_vault(self):
        self.set_quota(storage="1M")

    def free_vault(self, job):
        """A site's vault does not free itself."""
        self.wafer("ckpt", "prune", job.task.id)

    @contextlib.contextmanager
    def controller_away(self):
        self.controller.kill()
        self.controller.wait()
        yield
        self.up()
