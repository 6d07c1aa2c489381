"""--image and srun's container options on a workstation, as an ordinary user."""

import json
import os
import pty
import subprocess
from pathlib import Path

import image
import registry
from registry import FRONT, SECURE, Front, push
from sites import BIN, CHECKOUT, HOME, PATIENCE_S, PROJECT, Personal, shell, wait_for
from user import Job, User, files_with, has, same, until

site = type("Site", (User, Personal), {})()
BASE, CACHE = f"{SECURE}/base:1", Path("/srv/cache")


def set_up():
    shell(f"mkdir -m 1777 {CACHE} /srv/data /srv/out; echo sample >/srv/data/file")
    registry.start()
    push("base:1", WHO="image $1", NCCL_DEBUG="image", NCCL_ALGO="image", RANK=9, CUDA_VISIBLE_DEVICES=7)
    site.environment |= {"WAFER_RUN_IMAGE_DIR": str(CACHE), "SSL_CERT_FILE": registry.CERTIFICATE}
    site.start(None)


def test_concurrent_jobs_pull_once_into_a_cache_outside_the_home_directory():
    jobs = [site.run(BASE, "in-image true", "--gpus", "1") for _ in range(3)]
    same(sum(job.ends().count("pulling the image") for job in jobs), 1)
    same(len(list(CACHE.glob("*/*/root/bin/in-image"))), 1)
    same([*HOME.rglob("in-image"), *HOME.glob(".apptainer/cache/*")], [])


def test_only_the_mounted_directories_are_writable():
    script = """cat /data/file; touch /x /data/x || echo refused; test ! -e /srv/control
        touch ~/a "$TMPDIR/a" $WAFER_CKPT_DIR/a /srv/out/model; ln ~/a linked"""
    log = site.run(BASE, script, "--mount", "../../srv/data:/data:ro", "--output-dir", "/srv/out").ends()
    has(log, "sample", "touch: /x: Read-only", "/data/x: Read-only")
    assert Path("/srv/out/model").exists() and (PROJECT / "linked").exists()


def test_the_image_overrides_the_submitter_but_not_env_ranks_or_gpus():
    script = "env | sed s/^/$LOCAL_RANK:/"
    own = {"WHO": "me", "NCCL_DEBUG": "me", "OTHER": "me", "PYTHONPATH": "/mine", "PYTHONUSERBASE": "/mine"}
    own |= {"CONDA_EXE": "/mine"}
    log = site.run(BASE, script, "--gpus", "4", "--launch", "per_rank", "--env", "NCCL_ALGO=flag", **own).ends()
    has(log, "1:WHO=image $1", "1:NCCL_DEBUG=image", "1:OTHER=me", "1:NCCL_ALGO=flag", "1:RANK=1")
    has(log, "1:CUDA_VISIBLE_DEVICES=0,1,2,3", "1:PYTHONUSERBASE=/")
    assert "/mine" not in log and "/srv/driver:" not in log


def test_the_variables_of_apptainer_apply():
    own = {f"APPTAINERENV_{name}": "mine" for name in ("WHO", "SEED", "NCCL_ALGO", "NCCL_DEBUG", "RANK")}
    own |= {"SINGULARITYENV_WHO": "old", "NCCL_DEBUG": "host", "APPTAINER_BIND": "/srv/data:/data:ro,/gone/."}
    script = "echo $WHO $SEED $NCCL_DEBUG $NCCL_ALGO ${RANK-} $(cat /data/file)"
    job = site.run(BASE, script, "--gpus", "2", "--launch", "per_rank", "--env", "NCCL_ALGO=flag", **own)
    has(job.ends(), "mine mine mine flag 1 sample")


def test_a_snapshot_has_its_links_and_its_import_hook():
    shell("mkdir -p /srv/project/data; echo rows >/srv/project/data/file; touch /srv/project/train.py")
    flags = "--snapshot", "--link", "data", "--set", "program.workdir=/srv/project"
    has(site.run(BASE, "cat data/file; test -s $PYTHONPATH/sitecustomize.py", *flags).ends(), "rows")


def test_an_adapter_resumes_a_trainer_in_an_image_and_in_a_step():
    image.make_root(Path("/srv/python"), "/usr/bin/python3")
    name, _ = push("python:1", root="/srv/python", PYTHONPATH="/own")
    shell(f"cp {CHECKOUT}/tests/adapters/toy.py {CHECKOUT}/policies/frameworks/transformers.yaml {PROJECT}")
    flags, script = ["--framework", "./transformers.yaml", "--output-dir"], "/usr/bin/python3 toy.py"
    has(site.run(name, script, "--mount", "/usr:/usr:ro", *flags, "adapted").ends(), "trained from 10")
    options = f"--container-image={name} --container-mounts=/usr:/usr:ro --container-workdir={PROJECT}"
    (PROJECT / "step.sh").write_text(f"#!/bin/sh\nsrun {options} {script}\n")
    has(Job(site, site.wafer("submit", "-q", *flags, "adapted-step", "step.sh")).ends(), "trained from 10")


def test_python_imports_what_the_job_installs_and_the_projects_source():
    shell(f"""mkdir /srv/python/own {PROJECT}/src; echo 'print("lab of image")' >/srv/python/own/lab.py
        echo 'print("lab of project")' >{PROJECT}/src/lab.py; chmod a+w {PROJECT}/src/lab.py""")
    name, _ = push("python:2", root="/srv/python", PYTHONPATH="/own")
    install = 'p=/usr/bin/python3; d=$($p -m site --user-site); mkdir -p $d; touch $d/new.py; $p -c "import new"'
    script, flags = '/usr/bin/python3 -Bc "import lab"', ("--mount", "/usr:/usr:ro")
    host = {"PYTHONPATH": f"/mine:{PROJECT}/lib/site-packages:src", "PYTHONNOUSERSITE": "1"}
    log = site.run(name, f"{install}; {script}; echo $PYTHONPATH.", *flags, **host).ends()
    has(log, "lab of project", " src:/own.")
    assert not (HOME / ".local/lib").exists()
    (PROJECT / "step.sh").write_text(f"#!/bin/sh\nsrun --container-image={name} --container-mounts=/usr {script}\n")
    submit = "env", f"PYTHONPATH={PROJECT}/src", "wafer", "submit", "-q"
    has(Job(site, site.call(*submit, "step.sh")).ends(), "lab of project")
    shell("mkdir -m 777 /srv/lab; cp -a " + f"{PROJECT}/src /srv/lab")
    flags += "--hold", "--snapshot", "--set", "program.workdir=/srv/lab"
    job = site.run(name, script, *flags, PYTHONPATH="/srv/lab/src")
    Path("/srv/lab/src/lab.py").write_text('print("edited")')
    site.wafer("release", job.id)
    has(job.ends(), "lab of project")


def test_the_projects_source_hides_no_built_package():
    shell(f"""cd /srv/python; b=opt/venv/lib/python3.12/site-packages/lib; mkdir -p $b opt/venv/bin {PROJECT}/code/lib
        touch $b/__init__.py $b/_built.so {PROJECT}/code/lib/__init__.py""")
    name, _ = push("python:3", root="/srv/python", PATH="/opt/venv/bin:/bin")
    script, entries = 'echo "path=$PYTHONPATH."', f"{PROJECT}/code:other"
    job = site.run(name, script, PYTHONPATH=entries)
    has(job.ends(), "path=other.")
    has(site.wafer("events", job.id).stdout, "package lib has modules")
    has(site.run(name, script, "--env", "PYTHONPATH", PYTHONPATH=entries).ends(), f"path={entries}.")
    shell(f"mkdir {PROJECT}/code/tests; touch {PROJECT}/code/tests/__init__.py {PROJECT}/code/lib/built.c")
    has(site.run(name, script, PYTHONPATH=entries).ends(), "path=other.")
    for edit in "echo rate = 2 >__init__.py", ": >__init__.py; touch new.py":
        shell(f"cd {PROJECT}/code/lib; {edit}")
        job = site.run(name, script, PYTHONPATH=entries)
        has(job.ends(), f"path={entries}.")
        has(site.wafer("events", job.id).stdout, "lib differs from the image's copy")
    shell(f"touch {PROJECT}/code/lib/_built.so")
    has(site.run(name, script, PYTHONPATH=entries).ends(), f"path={entries}.")


def test_a_framework_finds_its_output_directory_through_a_mount():
    shell(f"mkdir -m 777 {PROJECT}/res /srv/out/mine")
    for mount, path, wanted in ("res:/results", "/results/a", "res/a"), ("/srv/out/mine:/srv/out", "/srv/out/b", ""):
        flags = "--image", BASE, "--mount", mount, "--framework", "./transformers.yaml"
        site.wafer("run", *flags, "sh", "-c", 'touch "$2/model"', "-", "--output_dir", path)
        assert (PROJECT / (wanted or "/srv/out/mine/b") / "model").exists()
    assert not Path("/srv/out/b").exists()


def test_messages_name_the_entrypoint_the_workdir_and_mpi():
    shell("cp -a /srv/root /srv/entry; echo 'import mpi4py' >/srv/entry/work/train.py")
    name, _ = push("entry:1", "--config.entrypoint=/init", "--config.entrypoint=-v", root="/srv/entry")
    has(site.wafer("run", "--image", name, "train", check=False).stderr, "cannot execute /init", "WORKDIR is /work")
    has(site.wafer("run", "--image", name, "/work/train.py", check=False).stderr, "unused ENTRYPOINT is /init -v")
    has(site.wafer("run", "--image", name, "sh", "train.py", check=False).stderr, "write /work/train.py")
    has(site.sbatch(f"srun --container-image={name} train").ends("FAILED"), "ENTRYPOINT is /init -v")
    done = site.wafer("run", "--gpus", "2", "--launch", "per_rank", "--image", name, "env", "true", "/work/train.py")
    has(done.stderr, "uses MPI")


def test_an_image_runs_through_its_entrypoint():
    Path("/srv/entry/work/train.sh").write_text('#!/bin/sh\nprintf "<%s>" "$@"; echo\n')
    shell("chmod +x /srv/entry/work/train.sh")
    name, _ = push("entry:2", "--config.entrypoint=./train.sh", "--config.cmd=a $HOME", root="/srv/entry")
    done = site.wafer("run", "--image", name, "--", "--lr", "1 2")
    has(done.stdout, "<--lr><1 2>")
    has(done.stderr, "warning: the image has no command '--lr'")
    same(site.wafer("run", "--image", name, "echo", "own").stdout, "own\n")
    done = site.wafer("run", "--gpus", "2", "--launch", "per_rank", "--image", name)
    has(done.stdout + done.stderr, "<a $HOME>", "2 processes of the image's command")
    name, _ = push("entry:sif", "--config.entrypoint=/work/train.sh", "--config.cmd=a $HOME", root="/srv/entry")
    site.call("apptainer", "build", "--no-https", "--disable-cache", "entry.sif", f"docker://{name}")
    has(site.wafer("run", "--image", "entry.sif").stdout, "<a $HOME>")
    script = 'echo "<$*>"; date >$WAFER_CKPT_DIR/step-1.pkl; [ $WAFER_ATTEMPT = 2 ] || kill -9 $$'
    name, _ = push("entry:resumes", *(f"--config.cmd={word}" for word in ("sh", "-c", script, "-", "own")))
    flags = "--set", "program.resume_args=[--resume]", "--set", "retry.backoff={first: 0.1s, max: 0.1s}"
    has(site.wafer("run", "--image", name, *flags).stdout, "<own>", "<own --resume>")
    has(site.wafer("run", "--image", BASE, check=False).stderr, "no ENTRYPOINT or CMD")
    same(site.wafer("run", "--image", "none", check=False).returncode, 65)
    words = (f"--config.entrypoint={word}" for word in ("/bin/sh", "-c", "echo ignores its arguments"))
    has(site.wafer("run", "--image", push("entry:3", *words)[0], "typo", check=False).stderr, "cannot execute typo")


def test_a_sif_file_runs_its_runscript():
    Path("/srv/own.def").write_text('Bootstrap: localimage\nFrom: entry.sif\n%runscript\n    echo "<own $*>"\n')
    site.call("apptainer", "build", "own.sif", "/srv/own.def")
    has(site.wafer("run", "--image", "own.sif", "--", "--lr", "1").stdout, "<own --lr 1>")
    has(site.wafer("run", "--image", "own.sif").stdout, "<own >")
    Path("/srv/saved.tar").touch()
    site.refuses(65, "apptainer build", "--image", "/srv/saved.tar")


def test_python_finds_the_workdir_and_the_user_packages_of_the_image():
    root, version = Path("/srv/module"), Path("/usr/bin/python3").resolve().name
    image.make_root(root, "/usr/bin/python3")
    user, system = f"app/.local/lib/{version}/site-packages", "usr/lib/python3/dist-packages"
    shell(f"""cd {root}; mkdir -p {user} {system} usr/bin usr/lib/{version}/lib-dynload; mv bin/python3 usr/bin
        echo app:x:77:77::/app:/bin/sh >etc/passwd; echo 'import own, both' >work/task.py
        echo 'print("user", __name__)' | tee {user}/own.py >{user}/both.py; echo 'print("system")' >{system}/both.py
        echo 'print("unbuilt")' >work/both.py
        cd /usr/lib/{version}; cp -r *.py collections encodings importlib {root}$PWD
        cd {root}$PWD; rm -f sitecustomize.py; echo 'print("customized")' >sitecustomize.py""")
    words = (f"--config.entrypoint={word}" for word in ("python3", "-u", "-m", "task"))
    name, _ = push("module:1", "--config.user=app", *words, root=root, PATH="/bin:/usr/bin")
    done = site.wafer("run", "--image", name)
    same(done.stdout, "customized\nuser own\nsystem\n")
    has(done.stderr, "do not lead into its WORKDIR /work")
    log = site.run(name, "python3 -m task || python3 -s -c 'import own'").ends("FAILED")
    has(log, "No module named task", "No module named 'own'")
    assert "read-only" not in log
    failed = site.wafer("run", "--set", "retry.max=0", "--image", name, "python3", "-m", "task", check=False)
    has(failed.stderr, "--env PYTHONPATH=/work")


def test_a_virtual_environment_whose_interpreter_the_image_lacks_is_covered():
    top = Path("/srv/environments")
    shell(f"""mkdir -p {top}/.venv/bin {top}/other/bin {top}/own/bin; cd {top}; touch python3.12
        echo 'version = 3.11.2' | tee .venv/pyvenv.cfg >other/pyvenv.cfg; echo 'version = 3.12.1' >own/pyvenv.cfg
        ln -s /absent/python .venv/bin; for each in other own; do ln -s ../../python3.12 $each/bin/python; done
        chmod -R a+w .""")
    flags = "--set", f"program.workdir={top}", "--mount", f"{top}:/code"
    shell(f"cd {top}; echo 'uv = 0.9.0' >>other/pyvenv.cfg; mkdir tools; cp /bin/true tools/uv")
    has(site.run(BASE, "echo sees .venv/*.cfg */*.cfg", *flags).ends(), "sees .venv/pyvenv.cfg own/pyvenv.cfg\n")
    site.run(push("uv:1", PATH="/code/tools:/bin")[0], "test ! -e .venv/pyvenv.cfg", *flags).ends()
    (top / "uv.lock").touch()
    job = site.run(BASE, "echo sees */pyvenv.cfg; rm -rf .venv/* /code/.venv/*; touch .venv/new", *flags)
    has(job.ends(), "sees own/pyvenv.cfg\n")
    has(job.events(), "interpreter of .venv", "interpreter of other")
    same(sorted(each.name for each in (top / ".venv").iterdir()), ["bin", "pyvenv.cfg"])
    step = site.sbatch(f"cd {top}; srun --container-image={BASE} --container-mounts=.:/code test ! -e /code/.venv/bin")
    has(step.ends(), "srun --container-mounts")
    site.run(BASE, "test -s .venv/pyvenv.cfg", *flags, "--mount", f"{top}/.venv").ends()
    shell(f"cd {top}; mkdir -m 777 sub; touch pyproject.toml")
    for workdir, path in (top / "sub", ".."), (top.parent, top.name), (PROJECT.parent, "/code"):
        flags = "--set", f"program.workdir={workdir}", "--mount", f"{top}:/code", "--mount", str(top)
        site.run(BASE, f"test -e {path}/pyproject.toml -a ! -e {path}/.venv/pyvenv.cfg", *flags).ends()


def test_a_failure_names_the_read_only_root():
    job = site.run(BASE, "mkdir /output")
    has(job.ends("FAILED"), "root is read-only", "--mount DIR:/output")
    has(site.wafer("explain", job.id, check=False).stdout, "root is read-only")


def test_a_new_tag_downloads_only_its_new_layer():
    """Apptainer requests a cached layer too, but does not read it. The layer must exceed the socket's buffers."""
    copy = "env -i skopeo --insecure-policy copy -q --src-tls-verify=false --dest-tls-verify=false"
    shell(f"""cd /srv; {copy} docker://{registry.REAL}/base:1 oci:next:a; head -c 30000000 /dev/urandom >large
        for layer in large changed; do echo 2 >>$layer; umoci insert --image next:a $layer /$layer
            {copy} oci:next:a docker://{registry.REAL}/base:$layer; done""")
    site.run(f"{SECURE}/base:large", "true").ends()
    Front.forwarded, Front.sent_bytes = [], 0
    job = site.run(f"{SECURE}/base:changed", "test -s /changed -a -s /large", "--hold")
    same(Front.forwarded, ["HEAD"])
    site.wafer("release", job.id)
    job.ends()
    assert Front.sent_bytes < 20_000_000, Front.sent_bytes
    return f"{Front.sent_bytes} bytes were sent"


def test_a_cached_image_that_has_lost_files_is_replaced():
    entry = next(CACHE.glob("*/*/root/changed")).parents[1]
    (entry / "root/changed").unlink()
    os.utime(entry / "files", (0, 0))
    has(site.run(f"{SECURE}/base:changed", "test -s /changed").ends(), "has lost files")


def test_a_mount_of_the_project_leads_into_its_snapshot():
    top = Path("/srv/mounted")
    shell(f"mkdir -m 777 {top} {top}/data {top}/out; cd {top}; echo data >.gitignore; echo rows >data/file")
    (top / "code").write_text("submitted")
    flags = "--hold", "--snapshot", "--set", f"program.workdir={top}"
    mounts = (f"--mount={top}{each}" for each in (":/code", "/data:/data", "/out/a:/out"))
    job = site.run(BASE, "cat /code/code /data/file >/out/result", *flags, "--output-dir", "out", *mounts)
    (PROJECT / "step.sh").write_text(
        f"#!/bin/sh\nsrun --container-image={BASE} --container-mounts={top}:/code grep submitted /code/code\n"
    )
    step = Job(site, site.wafer("submit", "-q", *flags, "step.sh"))
    (top / "code").write_text("edited")
    for each in job, step:
        site.wafer("release", each.id)
        each.ends()
    site.wafer("ckpt", "export", job.id, "mounted")
    same((PROJECT / "mounted/out/a/result").read_text(), "submittedrows\n")
    same(list(top.glob("out/*")), [])


def test_a_mounted_subdirectory_keeps_its_ignored_files():
    top = Path("/srv/partly")
    shell(f"""mkdir -m 777 {top} {top}/src {top}/data; cd {top}; echo '*.bin' >.gitignore
        echo submitted >src/code; touch data/README data/a.bin; chmod 666 data/*""")
    flags = "--hold", "--snapshot", "--set", f"program.workdir={top}"
    mounts = f"--mount={top}/src:/src", f"--mount={top}/data:/data:ro"
    job = site.run(BASE, "echo $(cat /src/code) /data/* $(touch /data/a.bin || echo refused)", *flags, *mounts)
    (top / "src/code").write_text("edited")
    site.wafer("release", job.id)
    has(job.ends(), "submitted /data/README /data/a.bin refused")
    above = site.wafer("run", "-d", "--image", BASE, "--mount=/srv:/all", *flags, "true")
    has(above.stderr, f"add --mount {top}:/all/partly")


def test_the_driver_libraries_are_mounted():
    shell("""mkdir /srv/lib; echo 'int stub;' | cc -shared -Wl,-soname,libcuda.so.1 -o /srv/lib/libcuda.so.1 -x c -
        /sbin/ldconfig -X -i -C /srv/ld.so.cache /srv/lib; mount --bind /srv/ld.so.cache /etc/ld.so.cache""")
    site.run(BASE, "test -s $LD_LIBRARY_PATH/libcuda.so.1", "--gpus", "1").ends()


def test_ranks_can_read_the_memory_of_each_other():
    script = f"""echo $$ >pid.$RANK; mv pid.$RANK rank$RANK; {until("rank0")}; {until("rank1")}
        true </proc/$(cat rank$((1 - RANK)))/mem; touch read$RANK; {until("read0")}; {until("read1")}"""
    site.run(BASE, script, "--gpus", "2", "--launch", "per_rank").ends()


def test_background_processes_end():
    site.run(BASE, "setsid sleep 98765 & until ps | grep -q '[0-9a-z}] *sleep 9876[5]$'; do sleep 0.1; done").ends()
    same(files_with("98765", *Path("/proc").glob("[0-9]*/cmdline")), [])


def test_an_interrupt_leaves_a_sif_file_readable_and_exec_and_announce_work():
    site.call("apptainer", "build", "a.sif", "/srv/root")
    script = """trap 'sleep 0.3; cat /bin/in-image >$WAFER_CKPT_DIR/saved; echo "has" saved; exit' INT
        date >$WAFER_CKPT_DIR/first; wafer ckpt announce --step 7 $WAFER_CKPT_DIR/first
        echo "is" ready; while :; do sleep 0.1 || :; done"""
    job = site.run("a.sif", script, "--set", "program.stop_signal=SIGINT", "--set", "program.signal_all=true")
    job.prints("is ready")
    same(site.wafer("exec", job.id, "in-image", "pwd").stdout, f"{PROJECT}\n")
    wait_for("the checkpoint", lambda: site.backed_up_step(job.id) == 7)
    site.wafer("cancel", job.id)
    has(job.ends("CANCELLED"), "has saved")


def test_a_retry_and_a_resume_keep_the_digest_and_need_no_registry():
    name, pinned = push("moving:1", VERSION="old")
    script = f'date >$WAFER_CKPT_DIR/step-1.pkl; echo "$VERSION-$WAFER_ATTEMPT"; {until("resumed")}'
    jobs = [
        site.run(name, script, "--gpus", "1"),
        site.sbatch(f"srun --container-image={name} sh -c '{script}'", "-G1"),
    ]
    for job in jobs:
        job.prints("old-1")
    push("moving:1", VERSION="new")
    Front.requests.clear()
    for job in jobs:
        site.wafer("requeue", job.id)
        job.prints("old-2")
        site.wafer("cancel", job.id)
        job.ends("CANCELLED")
    (PROJECT / "resumed").touch()
    for job in jobs:
        job.id = wait_for("resume", lambda job=job: site.wafer("resume", "-q", job.id, check=False).stdout.strip())
        has(job.ends(), "old-1")
        same(job.show()["images"], [pinned])
        for verb in "show", "report":
            has(site.wafer(verb, job.id).stdout, pinned)
    same(Front.requests, [])


def test_the_tasks_of_an_array_share_the_digest_of_a_step():
    name, pinned = push("array:1", VERSION="old")
    job = site.sbatch(f"srun --container-image={name} env; {until('moved')}", "--array=1-2%1")
    wait_for("the pin", lambda: job.show()["images"] == [pinned])
    push("array:1", VERSION="new")
    (PROJECT / "moved").touch()
    job.id += "_2"
    has(job.ends(), "VERSION=old")


def test_a_rate_limit_only_delays():
    name, pinned = push("limited:1")
    Front.status = 429
    try:
        site.refuses(75, "HTTP 429", "--image", name)
        job = site.run(pinned, "true", "--gpus", "1", "--set", "retry.max=0")
        step = site.sbatch(f"srun --container-image={name} true", "-G1")
        job.wait_until(
            "to back off", lambda: (job.show()["reason"] or {}).get("code") in ("RetryBackoff", "LaunchFailed")
        )
        has(site.wafer("explain", job.id).stdout, "HTTP 429")
        step.prints("trying the registry again")
        Front.failing_agent = "go-containerregistry"  # only Apptainer's own requests
        late = site.run(push("limited:2")[1], "true", "--gpus", "1", "--set", "retry.max=0")
        late.wait_until("to fail its pull", lambda: "cannot unpack" in late.events())
    finally:
        Front.status, Front.failing_agent = None, ""
    for each in job, step, late:
        each.ends()


def test_a_job_is_starting_and_cancellable_during_its_pull():
    _, pinned = push("slow:1")
    Front.is_open.clear()
    try:
        job = site.run(pinned, "true")
        job.wait_until("to pull", lambda: "JOB_STARTED" in job.events() and job.show()["state"] == "STARTING")
        site.wafer("cancel", job.id)
        job.ends("CANCELLED")
    finally:
        Front.is_open.set()
    site.run(pinned, "true").ends()


def test_a_login_reaches_only_its_registry():
    try:
        for Front.challenge in "Basic", "Bearer":
            name, _ = push(f"private:{Front.challenge}")
            registry.log_in("", credsStore="desktop")
            site.refuses(77, "docker-credential-desktop is not installed", "--image", name)
            registry.log_in("d3Jvbmc6d3Jvbmc=")
            site.refuses(77, "refused your login", "--image", name)
            registry.log_in()
            site.run(name, "true").ends()
    finally:
        Front.challenge = None
    same({login for host, _, login in Front.requests if host == registry.STORAGE}, {None})
    same(files_with(registry.LOGIN, site.state, CACHE), [])


def test_a_credential_helper_runs_only_after_a_refusal_and_an_expired_login_holds_the_job():
    helper, calls, secret = Path("/srv/driver/docker-credential-lab"), HOME / "calls", HOME / "secret"
    helper.write_text(f"""#!/bin/sh\necho "$(id -u) $1 $(cat) $PROFILE" >>{calls}
        printf '{{"Username": "ada", "Secret": "%s"}}' "$(cat {secret})"\n""")
    helper.chmod(0o755)
    secret.write_text(registry.PASSWORD)
    registry.log_in(credHelpers={SECURE: "lab"})
    for name in "public:1", "private:helper", "private:step":
        push(name, WHO=name)
    site.run(f"{SECURE}/public:1", "true").ends()
    assert not calls.exists()
    job = site.run(f"{SECURE}/private:helper", "true", "--hold", PROFILE="mine")
    secret.write_text("expired")
    site.wafer("release", job.id)
    job.wait_until("to be held", lambda: (job.show()["reason"] or {}).get("needs") == "REPAIR")
    has(site.wafer("explain", job.id, check=False).stdout, "log in again", f"wafer release {job.id}")
    secret.write_text(registry.PASSWORD)
    site.wafer("release", job.id)
    job.ends()
    same(calls.read_text().splitlines(), [f"5001 get {SECURE} mine"] * 3)
    site.sbatch(f"srun --container-image={SECURE}/private:step true").ends()
    same(files_with(registry.PASSWORD, site.state, CACHE) + files_with(registry.LOGIN, site.state, CACHE), [])


def test_an_identity_token_and_the_variables_of_apptainer_log_in():
    for name in "private:token", "private:variables":
        push(name, WHO=name)
    registry.log_in()
    site.refuses(77, "anonymous access", "--image", f"{SECURE}/private:token")
    login = {"APPTAINER_DOCKER_USERNAME": "ada", "APPTAINER_DOCKER_PASSWORD": registry.PASSWORD}
    site.run(f"{SECURE}/private:variables", "true", **login).ends()
    login = {"auth": "MDAwMDo=", "identitytoken": registry.PASSWORD}
    (HOME / ".docker/config.json").write_text(json.dumps({"auths": {SECURE: login}}))
    site.run(f"{SECURE}/private:token", "true").ends()
    registry.log_in()


def test_each_error_has_its_remedy():
    site.refuses(65, "check its name", "--image", f"{FRONT}/absent")
    assert "secret" not in site.refuses(65, "without a login", "--image", f"ada:secret@{FRONT}/a")
    site.refuses(65, "64 hexadecimal", "--image", f"{BASE}@sha256:12")
    site.refuses(66, "check its path", "--image", "absent.sif")
    site.refuses(65, "only to a job with an image", "--mount", "/srv")
    for mount in "/a:b", "/a:/", "/a:/b:z", ":/b":
        site.refuses(65, "/SOURCE[:/TARGET[:ro]]", "--image", BASE, "--mount", mount)
    (PROJECT / "job.sh").write_text("#!/bin/sh\n#SBATCH -N1\ntrue\n")
    has(site.wafer("submit", "--image", BASE, "job.sh", check=False).stderr, "use srun --container-image")
    has(site.run(f"{BASE}@sha256:{'0' * 64}", "true").ends("FAILED"), "check its name")
    has(site.run(push("other:1", "--architecture=mips")[0], "true").ends("FAILED"), "another architecture")
    has(site.run(BASE, "true", "--mount", "/absent").ends("FAILED"), "cannot mount /absent")
    has(site.wafer("run", "--image", BASE, "python3", check=False).stderr, "cannot execute python3 in the image")
    if not any(Path(directory, "apptainer").exists() for directory in ("/usr/bin", "/usr/local/bin")):
        has(site.run(BASE, "true", PATH=BIN).ends("FAILED"), "set WAFER_RUN_APPTAINER")
    forbid = "unshare -r sh -c 'echo 0 >/proc/sys/user/max_user_namespaces; wafer-image check'"
    has(site.sbatch(forbid).ends("FAILED"), "user.max_user_namespaces")


def waits_for(job, path):
    job.wait_until(f"to wait for {path}", lambda: (job.show()["reason"] or {}).get("path") == str(path))


def test_a_changed_file_holds_the_job():
    image.pack("/srv/root", PROJECT / "changed.sqsh")
    job = site.run("changed.sqsh", "true", "--hold")
    shell(f"cp {PROJECT}/changed.sqsh {PROJECT}/first.sqsh; echo >>{PROJECT}/changed.sqsh")
    site.wafer("release", job.id)
    waits_for(job, PROJECT / "changed.sqsh")
    same((job.show()["state"], job.show()["reason"]["needs"]), ("HELD", "REPAIR"))
    has(site.wafer("explain", job.id, check=False).stdout, "has changed", f"wafer rerun {job.id} --image")
    site.wafer("rerun", "--wait", job.id, "--image", PROJECT / "changed.sqsh")
    shell(f"mv {PROJECT}/first.sqsh {PROJECT}/changed.sqsh")
    site.wafer("release", job.id)
    job.ends()


def test_a_job_waits_for_its_file_and_its_mounts():
    late = PROJECT / "late"
    shell(f"mkdir -p {late}/set; echo late >/srv/root/late")
    image.pack("/srv/root", late / "late.sqsh")
    shell(f"rm /srv/root/late; echo row >{late}/set/rows; echo late >>{PROJECT}/.gitignore")
    jobs = [
        (site.run("late/late.sqsh", "test -e /late", "--hold"), late / "late.sqsh"),
        (site.run(BASE, "cat /set/rows", "--hold", "--mount", "late/set:/set"), late / "set"),
        (site.run(BASE, "cat /set/rows", "--hold", "--mount", "late/set:/set", "--snapshot"), late / "set"),
    ]
    late.rename(PROJECT / "away")
    for job, path in jobs:
        site.wafer("release", job.id)
        waits_for(job, path)
    (PROJECT / "away").rename(late)
    for job, _ in jobs:
        job.ends()
    shell(f"rm -r {late}")


def test_a_fallback_pool_has_its_own_image_or_none():
    other, _ = push("fallback:1", WHO="second")
    script = (
        'date >$WAFER_CKPT_DIR/step-1.pkl; echo "$WAFER_POOL:$WHO:$PYTHONPATH."; [ $WAFER_POOL = gpu ] || sleep 999'
    )
    for choice, line in (other, "gpu:second:."), ("none", "gpu:me:/mine."):
        flags = "--queue", "wafer", "--fallback", "gpu", "--fallback-image", choice, "--set", "fallback.convert=[env]"
        job = site.run(BASE, script, *flags, WHO="me", PYTHONPATH="/mine")
        job.prints("wafer:image")
        site.wafer("fallback", job.id)
        has(job.ends(), line, f"WHO={line.split(':')[1]}")


def test_a_drill_stays_out_of_the_output_directory():
    script = """echo $WAFER_POOL >>drilled/pools; [ -n "$WAFER_RESUME_FROM" ] || date >drilled/step-1.pkl
        for step in $(seq 2 40); do echo "wafer: step=$step loss=1"; done; sleep 999"""
    job = site.run(BASE, script, "--queue", "wafer", "--fallback", "gpu", "--output-dir", "drilled")
    wait_for("the save", lambda: site.backed_up_step(job.id))
    drill = Job(site, site.wafer("fallback", "-q", "--drill", job.id))
    drill.prints("step=2")
    same((PROJECT / "drilled/pools").read_text(), "wafer\n")
    site.wafer("cancel", job.id, drill.id, check=False)


def test_a_drill_that_is_passed_its_directory_can_only_read_the_users():
    script = """echo $WAFER_POOL | tee -a passed/pools || :; date >$WAFER_OUTPUT_DIR/step-1.pkl
        echo "pools:" $(cat passed/pools)
        for step in $(seq 2 40); do echo "wafer: step=$step loss=1"; done; sleep 999"""
    job = site.run(BASE, script, "--queue", "wafer", "--fallback", "gpu", "--output-dir", "passed")
    wait_for("the save", lambda: site.backed_up_step(job.id))
    drill = Job(site, site.wafer("fallback", "-q", "--drill", job.id))
    drill.prints("pools: wafer")
    drill.prints("step=2")
    same((PROJECT / "passed/pools").read_text(), "wafer\n")
    site.wafer("cancel", job.id, drill.id, check=False)


def test_steps_start_in_workdir_and_each_task_keeps_its_gpus():
    shell("""cp -a /srv/root /srv/enroot; cd /srv/enroot/etc
        printf 'PATH=/bin\\nWHO=a b\\nKEPT=image\\nPYTORCH_VERSION=2\\nCUDA_VISIBLE_DEVICES=7\\n' >environment
        printf 'mkdir -p "/etc" 2> /dev/null\\ncd "/etc" && unset OLDPWD || exit 1\\n' >rc""")
    image.pack("/srv/enroot", PROJECT / "enroot.sqsh")
    script = f"""export KEPT=script WHO=script PYTHONPATH=/code
        srun --container-image=./enroot.sqsh --container-env=KEPT sh -c \
            'echo $RANK/$WORLD_SIZE $CUDA_VISIBLE_DEVICES $(pwd) $WHO $KEPT $PYTHONPATH; readlink /proc/self/ns/user'
        PYXIS_CONTAINER_IMAGE={SECURE}#base:1 srun -n1 sh -c 'echo in $(pwd)'
        srun -n1 --container-image=docker://{BASE} --container-mounts=.:/code,/srv/data --container-workdir=/code \
            --no-container-mount-home --no-container-remap-root \
            sh -c 'mkdir ~/.cache/uv && test ! -e ~/.config -a -e job.sh -a -e /srv/data'"""
    job = site.sbatch(script, "-n4", "-N1", "--gpus-per-task=1", "--export=ALL,")
    log = job.ends()
    has(log, "0/4 0 /etc a b script /code", "3/4 3 /etc", "in /work")
    same(len({word for word in log.split() if word.startswith("user:[")}), 1)
    assert "could not start" not in job.events()


def test_a_named_container_keeps_its_changes():
    script = f"""set -e; srun --container-image={BASE} --container-name=a --container-writable \
            sh -c 'head -c 70000000 /dev/zero >/big'
        srun --container-name=a test -s /big
        srun --container-name=a --container-mounts=/srv/data:/data test -s /big -a -s /data/file
        srun --container-image={BASE} test ! -e /big"""
    site.sbatch(script).ends()
    same(list(site.state.rglob("big")), [])


def test_a_refused_step_is_a_warning_and_never_runs_on_the_host():
    for step in (
        f"srun --container-image={BASE} --container-save=a",
        "SLURM_CONTAINER=/a srun",
        "srun --container-name=b",
    ):
        job = site.sbatch(f"{step} touch ran; true")
        job.ends()
        has(job.events(), "srun could not start a step")
    assert not (PROJECT / "ran").exists()


def test_srun_with_a_terminal_uses_the_image():
    ours, theirs = pty.openpty()
    command = [BIN / "slurm-bin/srun", "--pty", f"--container-image={BASE}", "in-image", "test", "-t", "0"]
    streams = {"stdin": theirs, "stdout": theirs, "stderr": theirs, "timeout": PATIENCE_S}
    done = subprocess.run(
        command, user=5001, group=5001, cwd=PROJECT, env={"HOME": HOME, **site.environment}, **streams
    )
    assert done.returncode == 0, os.read(ours, 4096)


def test_the_storage_limit_frees_the_images_that_no_job_needs():
    waiting, stopped, unused = (push(f"{name}:1", WHO=name)[1] for name in ("waiting", "stopped", "unused"))
    for name in waiting, unused:
        site.run(name, "true").ends()
    held = site.run(waiting, "true", "--hold")
    job = site.run(stopped, "date >$WAFER_CKPT_DIR/step-1.pkl; sleep 999")
    wait_for("the save", lambda: site.backed_up_step(job.id))
    site.wafer("cancel", job.id)
    job.ends("CANCELLED")
    site.run(unused, "true").ends()  # the newest is examined last
    has(site.wafer("up").stdout, f"more, in {CACHE}")

    def is_cached(name):
        return any(CACHE.glob(f"*/sha256-{name.rpartition(':')[2]}/size"))

    site.wafer("quota", "set", "user:5001", "--set", "storage=1M")
    wait_for("the unused image to go", lambda: not is_cached(unused))
    assert is_cached(waiting) and is_cached(stopped)
    site.wafer("quota", "set", "user:5001", "--set", "storage=100G")
    site.wafer("cancel", held.id)


def test_the_probe_names_the_runtime_and_the_cache():
    site.wafer("down", "--yes")
    site.environment |= {"WAFER_RUN_IMAGE_SPACE": "1M", "WAFER_RUN_APPTAINER": "/srv/apptainer/bin/apptainer"}
    site.up()
    has(site.wafer("doctor", "--probe", check=False).stdout, "/srv/apptainer/bin/apptainer", str(CACHE))


def test_a_full_cache_keeps_only_the_images_in_use():
    running = site.run(BASE, f'echo "is" ready; {until("evicted")}; in-image true', "--gpus", "1")
    running.prints("is ready")
    site.run(push("last:1")[0], "true", "--gpus", "1").ends()
    same(len(list(CACHE.glob("*/*/root"))), 2)
    (PROJECT / "evicted").touch()
    running.ends()
