"""The dimensions of the test, the set-up of each value, and the pairs that Waferd does not support."""

import contextlib
from collections import namedtuple

import sites
from gate import Gate
from job import MODEL, Program, exported, read
from sites import BIN, CONTROL, PATIENCE_S, PROJECT, Failure, wait_for

# ---- How: submits the job, and returns the finished command ----


def wafer_run(job, *flags):
    flags = ["--name", "train", "--launch", "plain", *job.devices.flags, *job.flags, *flags]
    return job.site.wafer("run", "--detach", *flags, *job.command, check=False)


def job_file(job):
    job.write_file()
    return job.site.wafer("submit", "job.yaml", check=False)


def batch_script(job):
    """sbatch has no options for Waferd's own features. `wafer submit` takes the same script with them."""
    directive = job.devices.directive
    (PROJECT / "job.sh").write_text(f"#!/bin/sh\n#SBATCH -J train {directive or ''}\n{job.launcher}{job.script_line}\n")
    flags = job.flags + ([] if directive else job.devices.flags)
    command = ["wafer", "submit", *flags] if flags else [BIN / "slurm-bin/sbatch"]
    return job.site.call(*command, "job.sh", check=False)


def array(job):
    return wafer_run(job, "--array", "1-2")


# ---- Start and command ----


def base_model(job):
    """A batch script reads the variable itself. Waferd expands the other commands."""
    job.add({"resume.init_from": job.earlier}, "--init-from", job.earlier)
    job.base_word = "${WAFER_BASE_MODEL}" if job.row.how == "sbatch" else "${WAFER_INIT_FROM}"


def wrapper(job):
    """The shell does not pass signals on, and `timeout` starts a new process group."""
    job.wrapper = ["sh", "-c", 'timeout 1h "$@"; exit', "-"]


def in_image(job):
    """Only the image has the command `in-image`. A batch script uses the options of Pyxis."""
    file, job.wrapper = f"{BIN}/image.sqsh", ["in-image"]
    if job.row.how == "sbatch":
        job.launcher = f'srun -n1 --container-image={file} --container-mounts={CONTROL} --container-workdir="$PWD" '
    else:
        job.add({"program.image": file, "program.mounts": [str(CONTROL)]}, "--image", file, "--mount", CONTROL)


# ---- Files ----


def output_directory(job):
    job.directory, job.has_output_dir = "out", True
    directory = "out${WAFER_ARRAY_INDEX}" if job.row.how == "array" else "out"
    job.add({"checkpoint.output_dir": directory}, "--output-dir", directory)


def snapshot(job):
    job.directory, job.has_snapshot = "out", True
    job.add({"program.snapshot": {}}, "--snapshot")


def synced_directory(job):
    output_directory(job)
    job.add({}, "--sync", "project")


def temporary_directory(job):
    job.styles.append("scratch")
    if job.row.policy != "restricted":
        output_directory(job)


# ---- Policy ----


def quota(job):
    """It has room for the bystander, one task and an urgent job."""
    job.site.set_quota(systems=4, default_limit="1h", max_limit="2h", system_hours={"max": 100, "window": "30d"})


def restricted_data(job):
    job.site.accept_restricted_data()
    job.site.wafer("data", "register", "survey", "--class", "restricted", user=job.site.operator)
    job.add({"data.inputs": [{"id": "survey"}]}, "--data", "survey")


# ---- Vault: up to the `yield` before the submission, and the rest after the job has succeeded ----


def roomy_vault(job):
    yield


def full_vault(job):
    job.site.fill_vault()
    yield


def freed_vault(job):
    yield
    job.site.free_vault(job)


def slow_backup(job, reboots=False):
    """The program ends during the upload of a save. That goes on until the next job has had its chance."""

    def end_slowly():
        site, task, item = job.site, job.task, job.task.show()
        wait_for("the backup of step 4", lambda: job.has_backed_up(4))
        gate = Gate(site.state / f"vault/ckpt/{item['id']}/pieces")
        try:
            task.order(5, "linger")
            task.reaches(6)
            task.wait_until("to upload its save", gate.is_reached)
            task.order(6)
            task.wait_until("to finish", lambda: task.trace("finishes"))
            hosts = {s["host"] for s in site.systems() if s["name"] in item["systems"]["allocated"]}
            keeps_systems = len(hosts) > 1 or item["queue"] == site.slurm_pool
            if not keeps_systems:
                task.wait_until("to fix its result", lambda: has_fixed_result(task))
                if job.independent:
                    job.independent.becomes("SUCCEEDED")
            if reboots:
                job.repeats = int(keeps_systems)
                site.crash_host(item["id"])
        finally:
            gate.open()

    job.last_backup = end_slowly
    yield


def has_fixed_result(task):
    """A job that others wait for keeps its systems, so only its spool tells."""
    item = task.show()
    records = sites.supervisors_of(item["id"]).values()
    return item["systems"].get("freed") or any(MODEL.encode() in record.read_bytes() for record in records)


# ---- Event: up to the `yield` before the submission, and the rest while the program waits after step 3 ----


def no_event(job):
    yield


def crash(job, order="crash"):
    job.add({"retry.backoff.first": "1s"})
    if job.row.how == "sbatch":  # by default, a script that fails is not run again
        job.add({"retry.max": 3})
    yield
    job.task.order(3, order)
    job.task.wait_until("to crash", lambda: job.task.trace("crashes"))


def torn_save(job):
    job.styles.append("rewrite")
    yield from crash(job, "tear")


def cancel_and_resume(job):
    yield
    job.site.wafer("cancel", job.task.id)
    job.task.becomes("CANCELLED")
    # Exit status 75 means that the last checkpoint is still being verified.
    wait_for("resume to accept the job", lambda: job.site.wafer("resume", job.task.id, check=False).returncode != 75)
    job.task.id = newest_job(job.site)


@contextlib.contextmanager
def no_idle_system(site, pool):
    idle = [s["name"] for s in site.systems() if s["pool"] == pool and s["state"] == "UP" and not s["job"]]
    if idle:
        site.wafer("system", "drain", *idle, user=site.operator)
    yield
    if idle:
        site.wafer("system", "undrain", *idle, user=site.operator)


def preemption(job):
    yield
    site = job.site
    flags = ["--priority", "p1", *site.one_system(job.devices.pool), "--timeout", f"{PATIENCE_S}s"]
    with no_idle_system(site, job.devices.pool):
        site.wafer("run", "--name", "urgent", *flags, "true", user=site.neighbour)
    restarts(job)


def controller_away(job):
    yield
    with job.site.controller_away():
        job.task.order(3)
        job.site.let_run(job.task)
        if job.stops_while_away:
            wait_for("the host to stop the job", lambda: not sites.is_running(job.program))
    if job.stops_while_away:
        restarts(job)


def fallback(job):
    pool = job.site.fallback_of(job.devices.pool)
    job.add({"fallback.pool": pool}, "--fallback", pool)
    yield
    job.site.wafer("fallback", job.task.id)
    restarts(job)


def restarts(job):
    job.task.wait_until("to restart", lambda: len(job.task.trace("starts")) > 1)


# ---- Next: up to the first `yield` while the program waits after step 5; the second gives the model that it got ----


def newest_job(site):
    return max(item["id"] for item in site.query("ls", "--all")["items"])


def follow(job, script, *flags):
    """Submits a second job, which copies the model to the returned file."""
    copy = CONTROL / "followed"
    pool = job.task.show()["queue"]
    flags = [*flags, *job.site.one_system(pool)]
    job.site.wafer("run", "--detach", "--name", "next", *flags, "sh", "-c", f"{script} >{copy}")
    return Program(job.site, "next", newest_job(job.site)), copy


def export(job):
    yield
    yield exported(job.site, job.task.id, job.stored_model(job.task))


def init_from(job):
    yield
    script = 'find "$WAFER_INIT_FROM" -name model.pt | xargs -r cat'  # the model, or a directory that has it
    follower, copy = follow(job, script, "--init-from", job.task.id)
    follower.becomes("SUCCEEDED")
    yield read(copy)


def dependent_job(job):
    """Without a directory of the user, the model is only in the vault. The job must then only start after the end."""
    model = f"out{job.task.index}/{MODEL}"
    script = f"cat {model}" if job.directory == "out" else f"grep finishes {CONTROL}/{job.task.name}.trace"
    with no_idle_system(job.site, job.task.show()["queue"]):
        follower, copy = follow(job, script, "--after", f"afterok:{job.task.id}")
        later, _ = follow(job, "exit;")
        yield
    follower.becomes("SUCCEEDED")
    later.becomes("SUCCEEDED")
    if granted_at(later) < granted_at(follower) and not job.repeats:
        raise Failure("a later job has overtaken the dependent one")
    yield read(copy) if job.directory == "out" else job.model(job.task)


def granted_at(program):
    events = program.site.query("events", program.id)["items"]
    return next(event["sequence"] for event in events if event["kind"] == "JOB_GRANTED")


def independent_job(job):
    """It waits only for the systems, and adds a model of its own to the same directory."""
    directory = f"out{job.task.index}"
    with no_idle_system(job.site, job.task.show()["queue"]):
        job.independent, _ = follow(job, f"mkdir -p {directory} && echo other | tee {directory}/final_model.pt")
        yield
    job.independent.becomes("SUCCEEDED")
    if exported(job.site, job.task.id, "final_model.pt") and not job.repeats:
        raise Failure("the result has a file of the next job")
    yield exported(job.site, job.task.id, job.stored_model(job.task))


def rerun(job):
    yield
    job.site.wafer("rerun", "--all", job.task.id)
    again = Program(job.site, job.task.name, newest_job(job.site))
    again.becomes("SUCCEEDED")
    starts = [start["step"] for start in again.trace("starts") if start["job"] == str(again.id)]
    yield job.model(again) if set(starts) == {"0"} else f"a run that started at the steps {starts}"


# The names of the values must differ across all dimensions.
DIMENSIONS = {
    "where": {
        "personal": sites.Personal,
        "upgraded": sites.Upgraded,
        "added-host": sites.AddedHost,
        "site": sites.Site,
        "slurm": sites.SlurmPool,
        "larger-nodes": sites.LargerNodes,
    },
    "how": {
        "run": wafer_run,
        "job-file": job_file,
        "sbatch": batch_script,
        "array": array,
    },
    "start": {
        "no-base": lambda job: None,
        "base-model": base_model,
    },
    "command": {
        "direct": lambda job: None,
        "wrapper": wrapper,
        "in-image": in_image,
    },
    "on": {
        "simulated": lambda job: job.request("wafer", 0, ["--queue", "wafer"], directive="--partition=wafer"),
        "two-gpus": lambda job: job.request("gpu", 2, ["--gpus", "2"], {"systems.count": 2}, "--gres=gpu:2"),
        "fraction": lambda job: job.request("gpu", 1, ["--gpus", "0.5"], {"program.gpu_fraction": 0.5}),
        "cpus": lambda job: job.request("cpu", 0, ["--gpus", "0"], directive="--partition=cpu"),
    },
    "files": {
        "output-dir": output_directory,
        "ckpt-dir": lambda job: None,
        "snapshot": snapshot,
        "sync": synced_directory,
        "tmpdir": temporary_directory,
    },
    "vault": {
        "roomy": roomy_vault,
        "full": full_vault,
        "freed": freed_vault,
        "slow": slow_backup,
        "reboot": lambda job: slow_backup(job, reboots=True),
    },
    "policy": {
        "no-policy": lambda job: None,
        "quota": quota,
        "restricted": restricted_data,
    },
    "event": {
        "no-event": no_event,
        "crash": crash,
        "torn-save": torn_save,
        "cancel": cancel_and_resume,
        "preemption": preemption,
        "away": controller_away,
        "fallback": fallback,
    },
    "next": {
        "export": export,
        "init-from": init_from,
        "after": dependent_job,
        "rerun": rerun,
        "independent": independent_job,
    },
}

# ---- What Waferd does not support ----


def loses_laptop(job):
    return job.row.where == "added-host" and job.row.on != "simulated" and job.row.event == "away"


def expect_stop(job):
    job.stops_while_away = True


def skips_backups_in_slurm(job):
    pools = job.devices.pool, job.keys.get("fallback.pool")
    return job.site.slurm_pool in pools and job.row.vault == "full" and job.has_output_dir


def expect_no_checkpoint(job):
    reads_checkpoint = job.row.next in ("export", "init-from", "independent")
    if job.keys.get("fallback.pool", job.devices.pool) == job.site.slurm_pool and reads_checkpoint:
        job.next = errors_name_directory(job)


def errors_name_directory(job):
    """Export and --init-from fail, and the model is where they say."""
    site, task = job.site, job.task
    follower, _ = follow(job, "true", "--init-from", task.id)
    yield
    follower.becomes("FAILED")
    directory = job.output_directory(task, site.slurm_pool)
    for text in (
        site.wafer("events", follower.id).stdout,
        site.wafer("run", "--detach", "--init-from", task.id, "true", check=False).stderr,
        site.wafer("ckpt", "export", task.id, CONTROL / "export", check=False).stderr,
    ):
        if f" /u/grace/project/{directory.name} on n1" not in text and f" {PROJECT / directory.name} on n1" not in text:
            raise Failure(f"{text!r} does not name {directory}")
    yield read(directory / MODEL)


# A submission must say these words. Each key gets a row of its own, and has its values in the order of the dimensions.
#
# Without `applies`, the job cannot run as submitted. Its row checks only the words, and no other row has the pair.
# With `applies`, the job runs and gets every check, after `adapt` has stated the effect that the warning announces.
# The jobs to which it does not apply must not get the warning.
Unsupported = namedtuple("Unsupported", "words applies adapt", defaults=(None, None))
UNSUPPORTED = {
    ("slurm", "fraction"): Unsupported("cannot share a GPU"),
    ("site", "full"): Unsupported("of storage"),
    ("output-dir", "restricted"): Unsupported("cannot have an output directory"),
    ("snapshot", "after"): Unsupported("snapshot"),
    ("slurm", "array", "two-gpus", "full"): Unsupported(
        "export and resume.init_from will fail", skips_backups_in_slurm, expect_no_checkpoint
    ),
    ("added-host", "two-gpus", "away"): Unsupported(
        "has no snapshot, so it stops on server while this laptop sleeps",
        lambda job: loses_laptop(job) and not job.has_snapshot and job.row.policy != "restricted",
        expect_stop,
    ),
    ("added-host", "two-gpus", "snapshot", "restricted", "away"): Unsupported(
        "has classified data, so it stops on server while this laptop sleeps",
        lambda job: loses_laptop(job) and job.row.policy == "restricted",
        expect_stop,
    ),
}
EXCLUDED = {pair for pair, entry in UNSUPPORTED.items() if not entry.applies}

# Simulated systems exist only on the controller's host. Such a row does not count for the other pairs of its site.
BYPASSING = {("added-host", "simulated"), ("slurm", "simulated")}

# A move to larger nodes needs three values, which no pair ensures.
TRIPLES = [("larger-nodes", how, "two-gpus", "fallback") for how in ("run", "job-file", "sbatch")]

# --sync exists only for a cluster and has no key in the job file, so it gets these rows instead of all pairs.
UNPAIRED = {"sync"}
SYNC_ROWS = [
    ("slurm", "sbatch", "two-gpus", "sync", "crash", "rerun"),
    ("larger-nodes", "array", "two-gpus", "sync", "fallback", "export"),
]
