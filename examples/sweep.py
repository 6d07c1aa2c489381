#!/usr/bin/env python3
"""sweep.py COMMAND...: find the best learning rate with Optuna. Each trial is a job that runs COMMAND --lr RATE.

COMMAND reports its result with a line such as "wafer: step=100 val_loss=0.42".
"""

import sys

import optuna
import waferd


def objective(trial: optuna.Trial) -> float:
    rate = trial.suggest_float("lr", 1e-5, 1e-1, log=True)
    # A snapshot gives each trial its own directory. Add gpus=1 for a GPU, and link="data" for ignored data.
    job = waferd.submit([*sys.argv[1:], "--lr", rate], name=f"trial-{trial.number}", snapshot=True)
    trial.set_user_attr("job", job.id)
    try:
        return waferd.wait(job).metrics["val_loss"]
    except waferd.JobFailed:
        waferd.cancel(job)  # a job that diverged is held
        raise


study = optuna.create_study(direction="minimize")
study.optimize(objective, n_trials=12, n_jobs=4, catch=waferd.JobFailed)
best = study.best_trial
waferd.fetch(best.user_attrs["job"])
print(f"job {best.user_attrs['job']} is best, with lr {best.params['lr']} and val_loss {best.value}")
