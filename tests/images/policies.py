"""Images on a site with two hosts, approvals and confinement."""

import json

import registry
from registry import Front, push
from sites import PROJECT, Site, shell, wait_for
from user import Job, User, has, same, until

site = type("Site", (User, Site), {})()
images = []


def set_policy(kind, **keys):
    site.serial += 1
    document = {"apiVersion": "wafer/v1", "kind": kind, "serial": site.serial, **keys}
    (site.policies / f"{kind.lower()}.yaml").write_text(json.dumps(document))
    site.wafer("policy", "reload", user="root")


def approve(job):
    """Returns what the approver has seen."""
    (approval,) = (a["id"] for a in site.query("approval", "ls", user="root")["items"] if str(a["job"]) == job.id)
    shown = site.wafer("approval", "show", approval, user="root").stdout
    site.wafer("approval", "grant", approval, user="root")
    return shown


def set_up():
    registry.start()
    images.extend(push("base:1"))
    site.environment |= {"WAFER_RUN_APPTAINER": "/srv/apptainer/bin/apptainer"}
    site.start(None)
    shell("mkdir /srv/people /srv/other; echo sample >/srv/people/file")
    shell(f"echo 'in-image cat /srv/people/file' >{PROJECT}/a.sh")
    site.wafer("data", "register", "people", "--class", "confidential", "--path", "/srv/people", user="root")
    set_policy("Approvals", rules=[{"class": "confidential", "approvers": 1}])


def test_a_job_on_two_hosts_outlasts_an_outage():
    site.run(images[1], "true", "--gpus", "1").ends()  # only one host still needs the registry
    Front.status = 503
    flags = "--gpus", "4", "--launch", "per_rank", "--set", "retry.max=0"
    job = site.run(images[1], f"in-image echo rank-$RANK; {until('back')}", *flags)
    job.wait_until("to fail its pull", lambda: "ATTEMPT_ENDED" in job.events())
    Front.status = None
    (PROJECT / "back").touch()
    has(job.ends(), "rank-0", "rank-3")


def test_a_step_runs_on_two_hosts():
    script = f"srun --container-image={images[0]} in-image sh -c 'echo node-$SLURM_NODEID'"
    has(site.sbatch(script, "-N2", "--gres=gpu:2").ends(), "node-0", "node-1")


def test_a_variable_of_apptainer_does_not_move_a_private_cache():
    own = {"APPTAINERENV_HF_DATASETS_CACHE": "/srv/other", "APPTAINERENV_SEED": "7"}
    set_policy("Approvals", rules=[])
    try:
        script = 'echo "$SEED ${HF_DATASETS_CACHE#$TMPDIR}"'
        has(site.run(images[0], script, "--data", "people", **own).ends(), "7 /HF_DATASETS_CACHE")
    finally:
        set_policy("Approvals", rules=[{"class": "confidential", "approvers": 1}])


def test_an_approved_job_gets_no_user_packages_and_no_python_path():
    job = site.run(
        images[0], 'echo "is $PYTHONNOUSERSITE,$PYTHONUSERBASE,$PYTHONPATH."', "--data", "people", PYTHONPATH="src"
    )
    approve(job)
    has(job.ends(), "is 1,,.")


def test_an_approved_job_does_not_use_the_cache():
    copies = list(site.state.rglob("root/bin/in-image"))
    same(len(copies), 2)
    for copy in copies:
        copy.write_text("#!/bin/sh\nexit 1\n")
    job = site.run(images[0], "sh a.sh", "--data", "people", "--mount", "/srv/other:/other")
    has(approve(job), images[1], "/srv/other:/other")
    has(job.ends(), "sample")
    same(list(site.state.rglob("root/bin/in-image")), copies)


def test_no_mount_covers_approved_code():
    site.refuses(
        65, "cover approved code", "--image", images[0], "--data", "people", "--mount", f"/srv/other:{PROJECT}"
    )
    (PROJECT / "link").symlink_to("a.sh")
    for target, text in (PROJECT / "link", "cover approved code"), ("/bin/in-image", "part of the approved image"):
        job = site.run(images[0], "sh a.sh", "--data", "people", "--mount", f"/srv/people/file:{target}")
        approve(job)
        has(job.ends("FAILED"), text)


def test_an_approved_job_needs_digests():
    site.refuses(65, "has no digest", "--image", "/absent.sif", "--data", "people")
    steps = "".join(f"srun --container-image={image} in-image true; echo status-$?\n" for image in reversed(images))
    (PROJECT / "job.sh").write_text(f"#!/bin/sh\n#SBATCH -n1\n{steps}")
    job = Job(site, site.wafer("submit", "-q", "--data", "people", "job.sh"))
    approve(job)
    has(job.ends(), "status-0", "must name its image by digest", "status-1")


def test_a_job_waits_once_it_is_confined():
    job = site.run(images[0], 'echo "is" ready; sleep 999', "--data", "people")
    approve(job)
    job.prints("is ready")
    set_policy("Labels", confine=[{"class": "confidential"}])
    wait_for("the reason", lambda: "cannot run in an image" in str(job.show()["reason"]))
    same(job.show()["state"], "PENDING")
    site.refuses(65, "a confined job cannot run in an image", "--image", images[0], "--data", "people")
