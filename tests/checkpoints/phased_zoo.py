"""A stand-in for cerebras.modelzoo.trainer.utils, with the calls that modelzoo_phases.py adapts.

The weights are a list of all updates. Attempt N stops at the Nth word of $PAUSES or exits at that of $FAILURES:
`b3` is after step 3 of phase b, and `b-end` is before its last evaluation.
"""

import argparse
import json
import os
import signal
import sys
import time
from pathlib import Path
from types import SimpleNamespace


def reach(point):
    attempt = int(os.environ.get("WAFER_ATTEMPT", "0"))
    print(f"attempt {attempt} is at {point}.", flush=True)
    for name, action in ("PAUSES", signal.pause), ("FAILURES", lambda: sys.exit(1)):
        if os.environ.get(name, "").split()[attempt - 1 : attempt] == [point]:
            action()


class Trainer:
    def __init__(self, config):
        self.config, self.global_step, self.weights = config, 0, []
        self.loop = SimpleNamespace(max_steps=config.get("max_steps", 999), eval_frequency=1, on_fit_start=self.plan)
        self.checkpoint = SimpleNamespace(get_checkpoint_path=self.path_of)
        self.all_callbacks = [SimpleNamespace(load_checkpoint_states=config.get("load_checkpoint_states", "all"))]

    def path_of(self, step):
        path = f"{self.config['model_dir']}/checkpoint_{step}"
        return path + (time.strftime("_%Y%m%d_%H%M%S.mdl") if os.path.exists(path + ".mdl") else ".mdl")

    def plan(self, *_):
        self.loop.total_steps = min(self.loop.max_steps - self.global_step, self.config.get("num_steps", 999))
        if self.loop.total_steps <= 0:
            raise RuntimeError("Initial global step already exceeds max step")

    def load(self, path):
        print(f"Loading weights from checkpoint {path}")
        step, self.weights = json.loads(Path(path).read_text())
        self.global_step = step if self.all_callbacks[0].load_checkpoint_states == "all" else 0

    def validate_all(self, _loaders, path):
        if path:
            self.load(path)
        with open(f"{self.config['model_dir']}/evaluations.txt", "a") as file:
            print(*self.weights, file=file)

    def fit(self, _train_loader, loaders, path):
        if path:
            self.load(path)
        self.loop.on_fit_start()
        print(f"for a total of {self.loop.total_steps} train steps.")
        for _ in range(self.loop.total_steps):
            self.global_step += 1
            self.weights.append(f"{self.config['name']}{self.global_step}")
            print(f"| Train Device=CPU, Step={self.global_step}, Loss=3.5, Rate=1 samples/sec", flush=True)
            if self.global_step % self.config["every"] == 0:
                time.sleep(0.02)  # the saves differ by a tick of the clock
                path = self.checkpoint.get_checkpoint_path(self.global_step)
                Path(path + ".tmp").write_text(json.dumps([self.global_step, self.weights]).ljust(999))
                os.replace(path + ".tmp", path)
            reach(self.weights[-1])
        reach(self.config["name"] + "-end")
        self.validate_all(loaders, None)


def inject_cli_args_to_trainer_params(arguments, params):
    return {"trainer": [phase | arguments for phase in params["trainer"]]}


def validate_trainer_params(params):
    return params["trainer"]


def configure_trainer_from_config(config, _mode):
    os.makedirs(config["model_dir"], exist_ok=True)
    return Trainer(config)


def run_trainer(mode, params):
    for config in params.get("trainer", [params]):
        path = config.get("checkpoint_path", "").replace("OUT", config["model_dir"])
        configure_trainer_from_config(config, mode).fit(None, None, path)


def main():
    parser = argparse.ArgumentParser(argument_default=argparse.SUPPRESS)
    for name in "params", "--model_dir", "--checkpoint_path", "--load_checkpoint_states":
        parser.add_argument(name)
    arguments = vars(parser.parse_args())
    params = json.loads(Path(arguments["params"]).read_text())
    run_trainer("train_and_eval", inject_cli_args_to_trainer_params(arguments, params))
