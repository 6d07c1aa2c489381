"""The checks that are known to fail. A row fails if such a check passes, so a fix must remove its entry here.

An entry has the names of the checks, a test for the rows in which they fail, and the reason.
It must hold for every seed.
"""


def runs_on_added_host(row):
    return row.where == "added-host" and row.on != "simulated"


def ends_in_slurm_without_backup(row):
    has_output_dir = row.files == "output-dir" or (row.files == "tmpdir" and row.policy != "restricted")
    ends_in_slurm = row.where == "slurm" and (row.on == "simulated") == (row.event == "fallback")
    return has_output_dir and ends_in_slurm and row.vault == "full"


KNOWN_FAILURES = [
    (
        "next",
        lambda row: row.next in ("export", "init-from") and ends_in_slurm_without_backup(row),
        "A Slurm pool has no checkpoints in place, so a model without a backup is only in its output directory.",
    ),
    (
        "steps bystander",
        lambda row: row.event == "away" and runs_on_added_host(row) and row.files != "snapshot",
        "An added host stops jobs without a snapshot while the controller's machine sleeps.",
    ),
    (
        "steps",
        lambda row: (
            row.event == "away" and runs_on_added_host(row) and row.files == "snapshot" and row.policy == "restricted"
        ),
        "An added host stops jobs with restricted data while the controller's machine sleeps.",
    ),
]
