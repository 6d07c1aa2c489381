"""The checks that are known to fail. A row fails if such a check passes, so a fix must remove its entry here.

An entry has the names of the checks, a test for the rows in which they fail, and the reason.
It must hold for every seed.
"""


def has_output_dir(row):
    return row.files == "output-dir" or (row.files == "tmpdir" and row.policy != "restricted")


def skips_backups(row):
    return row.vault == "full" and has_output_dir(row)


def runs_on_added_host(row):
    return row.where == "added-host" and row.on != "simulated"


def ends_on_added_host(row):
    return row.where == "added-host" and (row.on == "simulated") == (row.event == "fallback")


def loses_backup(row):
    is_freed = row.vault == "freed" and has_output_dir(row) and row.where != "site" and not ends_on_added_host(row)
    return is_freed or skips_backups(row)


KNOWN_FAILURES = [
    (
        "steps",
        lambda row: row.how == "array" and row.files == "snapshot" and row.event == "torn-save",
        "A directory such as out2 is taken for the save, in place of the last.pkl in it.",
    ),
    (
        "steps",
        lambda row: row.event == "cancel" and skips_backups(row),
        "A resumed job ignores a save that has no backup.",
    ),
    (
        "next",
        lambda row: row.next in ("export", "init-from") and loses_backup(row),
        "A model without a backup cannot be exported, and no job can start from it.",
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
