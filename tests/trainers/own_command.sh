#!/bin/sh
# A job with an adapter restarts with its own command, and only the adapter judges the resume.
# The scripts use the real libraries, and reject every argument. Each kills itself once, after a backup.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
: "${top_srcdir:=$(dirname "$0")/../..}"
optuna=$("$top_srcdir/scripts/install-deps" --cache)/python/lib/python3.12/site-packages
. "$top_srcdir/tests/trainers/lib.sh"

python=${WAFERD_TORCH_PYTHON-}
needs 'PyTorch; set WAFERD_TORCH_PYTHON' test -x "$python"
needs 'Optuna (scripts/install-deps python)' test -d "$optuna/optuna"
site_with ''

cat >gates.py <<'END'
import os, time
from pathlib import Path

JOB = os.environ.get("WAFER_JOB_ID")

def wait_for(name):
    while JOB and not Path(name).exists():
        time.sleep(0.05)

def crash():
    if JOB and not os.environ.get("WAFER_RESUME_FROM"):
        Path(f"at-gate-{JOB}").touch()
        wait_for(f"crash-{JOB}")
        os.kill(os.getpid(), 9)

def write_weights(model, name):
    Path(f"{name}-{JOB or 'plain'}.txt").write_text(repr([each.tolist() for each in model.state_dict().values()]))
END
cat >fit.py <<'END'
import argparse, os, gates
argparse.ArgumentParser().parse_args()
import pytorch_lightning as lightning, torch
from pytorch_lightning.tuner import Tuner

class Model(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        self.layer, self.lr = torch.nn.Linear(4, 1), 0.01
    def training_step(self, batch, index):
        if self.current_epoch == 8 and self.trainer.max_steps < 0:
            gates.crash()
        return (self.layer(batch) - batch.sum(1, keepdim=True)).square().mean()
    def configure_optimizers(self):
        return torch.optim.Adam(self.parameters(), self.lr)

lightning.seed_everything(0)
model, data = Model(), torch.utils.data.DataLoader(torch.randn(64, 4), batch_size=8, shuffle=True)
trainer = lightning.Trainer(max_epochs=12, accelerator="cpu")
if "FINDS_RATE" in os.environ:
    Tuner(trainer).lr_find(model, data, num_training=30)
if "FOLLOWS" in os.environ:
    open("waits", "w").close()
    gates.wait_for("follow")
trainer.fit(model, data)
gates.write_weights(model, "finder" if "FINDS_RATE" in os.environ else "fit")
END
cat >trainer.py <<'END'
import gates, torch, transformers

class Model(torch.nn.Linear):
    def forward(self, x, labels):
        return {"loss": (super().forward(x) - labels).square().mean()}

class Watch(transformers.TrainerCallback):
    def __init__(self, crashing_call):
        self.count, self.crashing_call = 0, crashing_call
    def on_step_end(self, args, state, control, **_):
        if state.global_step == 25 and self.count == self.crashing_call:
            gates.crash()
    def on_train_end(self, args, state, control, model, **_):
        self.count += 1
        gates.write_weights(model, f"{args.output_dir}{self.count}")

def build(directory, crashing_call=0):
    transformers.set_seed(0)
    data = [{"x": x, "labels": x.sum(0, keepdim=True)} for x in torch.randn(64, 4)]
    args = transformers.TrainingArguments(directory, max_steps=40, save_steps=10, use_cpu=True, report_to=[])
    model = {"model_init": lambda: Model(4, 1)} if crashing_call else {"model": Model(4, 1)}
    return transformers.Trainer(**model, args=args, train_dataset=data, eval_dataset=data, callbacks=[Watch(crashing_call)])
END
cat >search.py <<END
import argparse, sys
argparse.ArgumentParser().parse_args()
sys.path.append("$optuna")
import optuna, trainer
space = lambda trial: {"learning_rate": trial.suggest_float("learning_rate", 0.001, 0.1)}
trainer.build("search", 1).hyperparameter_search(space, n_trials=3, backend="optuna", sampler=optuna.samplers.RandomSampler(0))
END
cat >strict.py <<'END'
import argparse
argparse.ArgumentParser().parse_args()
import trainer
trainer.build("strict").train()
END
cat >guarded.py <<'END'
import os, sys
if os.path.exists("guarded/checkpoint-10") and "--resume_from_checkpoint" not in sys.argv:
    sys.exit("the output directory already exists and is not empty")
import trainer
trainer.build("guarded").train(resume_from_checkpoint=sys.argv[2] if sys.argv[1:] else None)
END
cat >counts.py <<'END'
import argparse, pathlib, gates, trainer, transformers
parser = argparse.ArgumentParser()
parser.add_argument("--resume_from_checkpoint")
parser.add_argument("--learning_rate", type=float, default=0.01)
args = parser.parse_args()
save = args.resume_from_checkpoint

class Counter(transformers.TrainerCallback):
    count = int(pathlib.Path(save, "count").read_text()) if save else 0
    def on_step_end(self, args, state, control, **_):
        self.count += 1
        if state.global_step % 10 == 0:
            pathlib.Path(f"counts/checkpoint-{state.global_step}").mkdir(parents=True, exist_ok=True)
            pathlib.Path(f"counts/checkpoint-{state.global_step}/count").write_text(str(self.count))

counter, training = Counter(), trainer.build("counts")
training.args.learning_rate = args.learning_rate
training.add_callback(counter)
training.train(resume_from_checkpoint=save)
print("counted", counter.count, "steps")
END
{
    echo 'import argparse, click, gates, pathlib, trainer, transformers
@click.command()
@click.option("--resume_from_checkpoint")
def main(resume_from_checkpoint):
    save, args = resume_from_checkpoint, argparse.Namespace(learning_rate=0.01)'
    sed -n '/^class Counter/,$ { s/counts/clicks/g; s/^/    /; p; }' counts.py
    echo 'main()'
} >clicks.py
cat >plain.py <<'END'
import os, runpy
for script in "search.py", "strict.py", "guarded.py", "fit.py":
    runpy.run_path(script)
os.environ["FINDS_RATE"] = "1"
runpy.run_path("fit.py")
END
"$python" plain.py >plain.log 2>&1 && rm -r search strict guarded lightning_logs
ok 'the scripts run without Waferd'

trains() { # FRAMEWORK DIRECTORY ARGUMENT...
    framework=$1 directory=$2 && shift 2 &&
        id=$(start --framework "$framework" --output-dir "$directory" --set retry.backoff.first=1ms "$@")
}
is_at_gate() { within 300 test -e "at-gate-$id" && within 60 has_verified "$id" "$1"; }
crashes() { is_at_gate "$1" && touch "crash-$id"; }
has_ended() { is "$id" ' | IN(.state; "SUCCEEDED", "FAILED", "HELD")' true; }
ends_as_plain() { # ATTEMPTS NAME...
    within 300 has_ended && is "$id" ' | "\(.state) \(.attempt)"' "SUCCEEDED $1" || return
    shift
    for name; do cmp "$name-plain.txt" "$name-$id.txt" || return; done
}
is_clean() { # [PATTERN]: the job has no other warning
    ! wafer logs "$id" | grep 'warning:' | grep -v "${1:-^$}" || print_log
}

{ trains lightning lightning_logs --env FINDS_RATE=1 "$python" fit.py && crashes 64 && ends_as_plain 2 finder && has_event "$id" 'from step 64'; } || print_log &&
    is_clean
ok "the load of Lightning's learning-rate finder is not taken for the resume"

{ trains transformers search "$python" search.py && crashes 20 && ends_as_plain 2 search1 search2 search3; } || print_log &&
    is_clean 'started again from the beginning'
ok 'the trials of a search start again'

{ trains transformers strict "$python" strict.py && crashes 20 && ends_as_plain 2 strict1 && has_event "$id" 'from step 20'; } || print_log &&
    is_clean
ok 'a script without the resume option starts once after a crash'

resume() { resumed=$(wafer -q resume "$id" "$@" 2>"$folder/err") && id=$resumed; }
{ rm -r strict && trains transformers strict "$python" strict.py && is_at_gate 20 && run 0 cancel --now "$id" && within 60 resume &&
    ends_as_plain 1 strict1 && has_event "$id" 'from step 20'; } || print_log &&
    is_clean
ok 'so does its resumed job'

{ rm -r strict && trains transformers strict --fallback gpu --set checkpoint.grace=2s "$python" strict.py && is_at_gate 20 && run 0 requeue --hold "$id" &&
    within 90 is "$id" .state HELD && rm -r strict "$folder/spool/work/$(id -u)/$id" && run 0 fallback "$id" && run 0 release "$id" &&
    ends_as_plain 2 strict1 && is "$id" .pool gpu && has_event "$id" 'from step 20'; } || print_log &&
    is_clean
ok 'and a job that moves to another disk'

{ trains transformers guarded --set retry.max=1 "$python" guarded.py && crashes 20 && ends_as_plain 3 guarded1 && has_event "$id" 'from step 20'; } || print_log
ok 'a script that refuses a used directory gets the option in a second start, which does not count as a retry'

{ trains transformers counts "$python" counts.py && crashes 20 && ends_as_plain 2 && logged "$id" 'counted 40 steps'; } || print_log
ok 'a script that declares the option gets it, and loads its own state'
{ trains transformers clicks "$python" clicks.py && crashes 20 && ends_as_plain 2 && logged "$id" 'counted 40 steps'; } || print_log
ok 'so does one that declares it with Click'

{ rm -r counts && trains transformers counts "$python" counts.py && is_at_gate 20 && run 0 cancel --now "$id" &&
    within 60 resume -- --learning_rate 0.02 && ends_as_plain 1 && logged "$id" 'counted 40 steps'; } || print_log &&
    is_clean
ok 'it also continues with another learning rate'

# The second job sees the first one's saves before its own training begins.
rm -r lightning_logs &&
    trains lightning lightning_logs --env FOLLOWS=1 "$python" fit.py && second=$id && within 300 test -e waits &&
    trains lightning lightning_logs "$python" fit.py && first=$id && is_at_gate 64 &&
    within 60 has_verified "$second" 0 && touch follow && id=$second && crashes 64 && touch "crash-$first"
ok 'two Lightning jobs share an output directory'
for id in "$first" "$second"; do
    { ends_as_plain 2 fit && has_event "$id" 'from step 64'; } || print_log &&
        is_clean 'another job uses the same output directory'
    ok "job $id resumes from its own save"
done
finish
