"""generated.py SEED DIRECTORY [--resume PATH]: a training program whose habits depend on the seed.

It knows nothing of Waferd. At each place where a fault may strike, it reports to differential.py
through the socket $CONTROL and waits for an answer.
"""
import hashlib
import json
import mmap
import os
import random
import select
import shutil
import signal
import socket
import sqlite3
import sys

NAMES = ["data", "run 1", "größe", "a.b", "-x", "2024", "x'y", "v2", "$HOME", "new\nline"]
LINES = ["step {s} loss {l}", "iter {s}: loss {l}, time 9ms", "Epoch {e} | Iter {i}", "", "working",
         "wafer: step={s} loss={l}", "epoch {e} step {i}/3\n[eval] loss: nan", "{{'loss': '{l}'}}",
         " 10%|#   | {s}/99 [00:01<00:09]"]
# The files of a save, in the order of writing. The program resumes from the first component of the first.
# {} is the step; fill() has the other fields.
LAYOUTS = [["step-{}.pt"], ["model_{:05}.pth"], ["ckpt.pt"], ["last.ckpt"], ["epoch=0-step={}.ckpt"],
           ["state-{}.xyz"], ["snapshot"], ["net{:06}.pt", "ema_{:06}.pt", "opt{:06}.pt"],
           ["checkpoint-{}/model.safetensors", "checkpoint-{}/rng_state.pth", "checkpoint-{}/trainer_state.json"],
           ["step_{}/model.bin", "step_{}/optimizer.bin"], ["iter{}/__0_0.distcp", "iter{}/.metadata"],
           ["{}/default/d/0a", "{}/_CHECKPOINT_METADATA"], ["snap.{}/w.dat", "snap.{}/m.dat"],
           ["last/model.safetensors", "last/optimizer.bin"],
           ["epoch={epoch}-step={}.ckpt"], ["epoch_{epoch}_step_{batch}.pt"], ["ckpt_{day}_{time:06}.pt"],
           ["loss={loss:.2f}-step={}.ckpt"], ["net{epoch}_{batch}.pt", "opt{epoch}_{batch}.pt"],
           ["global_step_{}/actor/extra_state_rank_0.pt", "global_step_{}/data.pt"],
           ["epoch_{epoch}_step_{}/" + file for file in ("model/w.safetensors", "optim/0.distcp", "optim/.metadata")]]
DATABASE, OPEN_FILE, MAPPED_FILE = "study.db", "metrics.h5", "features.npy"
PAGE = 4096


def fill(name, step):
    return name.format(step, epoch=step // 4, batch=step % 4 * 100, loss=9 / (step + 1),
                       day=20260301 + step // 6, time=step % 6 * 40000)


def remove(path):
    if os.path.isdir(path) and not os.path.islink(path):
        shutil.rmtree(path)
    elif os.path.lexists(path):
        os.remove(path)


class Habits:
    def __init__(self, seed):
        pick = random.Random(seed)
        self.seed = seed
        self.files = pick.choice(LAYOUTS)
        self.names = list(dict.fromkeys(file.split("/")[0] for file in self.files))
        self.folder = pick.choice(["", "", "checkpoints", pick.choice(NAMES) + "/saves"])
        self.every = pick.choice([1, 2, 3])
        self.steps = self.every * pick.randint(4, 6) + pick.randint(0, 1)
        self.size = max(pick.choice([300, 5000, 5000, 300_000]), int(os.environ.get("GENERATED_BYTES", "0")))
        self.kept = pick.choice([1, 2, 99, 99])
        self.renames = pick.random() < 0.3
        self.link = pick.choice([None, "relative", "absolute", "text"])
        self.finds = pick.choice(["option", "option", "number", "time"] + ["link"] * bool(self.link))
        self.line = pick.choice(LINES)
        self.log = pick.choice(["train.log", "runs/events.out.tfevents.17", "metrics.csv"])
        self.best = pick.choice([None, "best.pt", "best/model.safetensors"])
        self.sample = pick.choice([None, pick.choice(NAMES) + "/sample-{}.png", "eval_{}.json", "embeddings-{}.pt"])
        self.results = pick.sample(["model-00001-of-00002.safetensors", "final/model.bin", ".hidden",
                                    "results.json", "out " + pick.choice(NAMES) + ".txt"], 2)
        self.saves_on_stop = pick.random() < 0.3 and "{" not in self.names[0]
        self.journal_mode = pick.choice([None, "delete", "wal"])
        self.closes_database = pick.random() < 0.5
        self.has_open_file = pick.random() < 0.4
        self.mapping = pick.choice([None, None, "flushed", "unflushed"])
        self.varies = pick.random() < 0.4  # as compressed saves do


class Saves:
    """The saves in one output directory."""

    def __init__(self, habits, out):
        self.habits, self.folder = habits, os.path.join(out, habits.folder)

    def contents(self, name, step, size=None):
        digest = hashlib.shake_128(f"{self.habits.seed} {name} {step}".encode())
        percent = 60 + digest.digest(1)[0] % 41 if self.habits.varies else 100
        return json.dumps([step, digest.hexdigest((size or self.habits.size * percent // 100) // 2)]).encode()

    def number(self, entry, name):
        """The step of a directory entry of the form `name`: 0 if the form has none, None for another form."""
        return next((step for step in range(self.habits.steps + 1) if fill(name, step) == entry), None)

    def numbers(self):
        entries = os.listdir(self.folder) if os.path.isdir(self.folder) else []
        return sorted({self.number(entry, self.habits.names[0]) for entry in entries} - {None})

    def paths(self, number):
        return [os.path.join(self.folder, fill(name, number)) for name in self.habits.names]

    def step_of(self, path):
        """The step in the save at `path`, or None if it cannot be loaded."""
        number, step = self.number(os.path.basename(path), self.habits.names[0]), None
        if number is None:
            return None
        try:
            for file in self.habits.files:
                with open(os.path.join(os.path.dirname(path), fill(file, number)), "rb") as stream:
                    data = stream.read()
                step = step or json.loads(data)[0]
                if data != self.contents(file, step):
                    return None
        except (OSError, ValueError):
            return None
        return step

    def newest_step(self):
        return max((self.step_of(self.paths(number)[0]) or 0 for number in self.numbers()), default=0)


class Program:
    def __init__(self, habits, out):
        self.habits, self.out = habits, os.path.abspath(out)
        self.saves = Saves(habits, self.out)
        self.control = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self.control.connect(os.environ["CONTROL"])
        self.stopping = False
        self.database = self.open_file = self.mapped = None

    def point(self, where, step, **facts):
        """Wait here until the test answers or a stop signal arrives."""
        if not self.stopping:
            self.control.send(json.dumps({"where": where, "step": step, "pid": os.getpid(), **facts}).encode())
        while not self.stopping:
            if select.select([self.control], [], [], 0.2)[0]:
                if self.control.recv(16) != b"go":
                    os._exit(1)
                return

    def write(self, path, data, step, where):
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "wb", buffering=0) as file:
            file.write(data[:len(data) // 2])
            if where:
                self.point(where, step)
            file.write(data[len(data) // 2:])

    def write_side_file(self, name, step, where, size=None):
        self.write(os.path.join(self.out, name), self.saves.contents(name, step, size), step, where)

    def save(self, step):
        suffix = ".tmp" if self.habits.renames else ""
        for i, file in enumerate(self.habits.files):
            if i:
                self.point("between", step)
            name, slash, rest = fill(file, step).partition("/")
            self.write(os.path.join(self.saves.folder, name + suffix + slash + rest),
                       self.saves.contents(file, step), step, None if i else "within")
        for path in self.saves.paths(step) if suffix else []:
            if os.path.isdir(path):
                shutil.rmtree(path)
            os.replace(path + suffix, path)
        self.point("after", step)
        self.tidy(self.saves.paths(step)[0])

    def tidy(self, path):
        if self.habits.link:
            link = os.path.join(self.saves.folder, "latest")
            if self.habits.link == "text":
                self.write(link + "~", os.path.basename(path).encode(), 0, None)
            else:
                if os.path.islink(link + "~"):  # the last run was killed here
                    os.unlink(link + "~")
                os.symlink(path if self.habits.link == "absolute" else os.path.basename(path), link + "~")
            os.replace(link + "~", link)
        for old in map(self.saves.paths, self.saves.numbers()[:-self.habits.kept]):
            if not os.path.samefile(old[0], path):
                for each in old:
                    remove(each)

    def find(self):
        if len(sys.argv) > 3:
            return sys.argv[4] or None
        if self.habits.finds == "option":
            return None
        if self.habits.finds == "link":
            link = os.path.join(self.saves.folder, "latest")
            if self.habits.link == "text" and os.path.exists(link):
                with open(link) as file:
                    return os.path.join(self.saves.folder, file.read())
            return os.path.realpath(link) if os.path.islink(link) else None
        found = [self.saves.paths(number)[0] for number in self.saves.numbers()]
        if self.habits.finds == "time":
            found.sort(key=os.path.getmtime)
        return found[-1] if found else None

    def add_trial(self, step):
        """The small cache makes SQLite write to its files in the middle of the transaction."""
        if not self.database:
            self.database = sqlite3.connect(os.path.join(self.out, DATABASE), isolation_level=None)
            self.database.executescript(f"""PRAGMA synchronous = OFF; PRAGMA cache_size = 2;
                PRAGMA journal_mode = {self.habits.journal_mode};
                CREATE TABLE IF NOT EXISTS trials (step INTEGER PRIMARY KEY, data BLOB)""")
        self.database.execute("BEGIN")
        self.database.execute("REPLACE INTO trials VALUES (?, NULL)", (step,))
        self.database.execute("UPDATE trials SET data = ? || step", (self.saves.contents("row", step, 9000),))
        self.point("transaction", step)
        self.database.execute("COMMIT")
        if self.habits.closes_database:
            self.database = self.database.close()

    def open_files(self):
        if self.habits.has_open_file:
            self.open_file = os.open(os.path.join(self.out, OPEN_FILE), os.O_RDWR | os.O_CREAT, 0o666)
        if self.habits.mapping:
            fd = os.open(os.path.join(self.out, MAPPED_FILE), os.O_RDWR | os.O_CREAT, 0o666)
            os.ftruncate(fd, PAGE)
            self.mapped = mmap.mmap(fd, PAGE)
            os.close(fd)

    def close_files(self):
        if self.database:
            self.database.close()
        if self.mapped:
            self.mapped.close()

    def record(self, step):
        """Everything that a step writes beside its save. Byte N of the open and the mapped file is N."""
        habits = self.habits
        if self.open_file:
            os.pwrite(self.open_file, bytes([step]), step)
        if self.mapped:
            self.mapped[step] = step
            if habits.mapping == "flushed":
                self.mapped.flush()
        if habits.journal_mode:
            self.add_trial(step)
        if habits.sample and step % 2:  # each is smaller than the one before
            self.write_side_file(habits.sample.format(step), step, "side", 4000 // step)
        if habits.best and step in (1, 3):
            self.write_side_file(habits.best, step, "side")

    def run(self):
        habits = self.habits
        self.point("start", 0, out=self.out)
        path = self.find()
        first = self.saves.step_of(path) if path else 0
        self.point("loaded", first, path=path)
        if first is None:
            return 3
        if habits.saves_on_stop:
            signal.signal(signal.SIGTERM, lambda *_: setattr(self, "stopping", True))
        os.makedirs(self.saves.folder, exist_ok=True)
        os.makedirs(os.path.dirname(os.path.join(self.out, habits.log)), exist_ok=True)
        if path:
            self.tidy(path)
        self.open_files()
        with open(os.path.join(self.out, habits.log), "a", buffering=1) as log:
            for step in range(first + 1, habits.steps + 1):
                print(habits.line.format(s=step, l=9 / step, e=step // 3, i=step % 3), flush=True)
                print("logged", step, file=log)
                self.point("step", step)
                self.record(step)
                if step % habits.every == 0 or self.stopping:
                    self.save(step)
                if self.stopping:
                    self.close_files()
                    return 0
        for name in habits.results:
            self.write_side_file(name, habits.steps, "result")
        os.makedirs(os.path.join(self.out, "empty"), exist_ok=True)
        os.chmod(os.path.join(self.out, habits.results[0]), 0o750)
        self.close_files()
        self.point("finished", habits.steps)
        return 0


if __name__ == "__main__":
    sys.exit(Program(Habits(int(sys.argv[1])), sys.argv[2]).run())
