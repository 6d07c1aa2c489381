"""Adapters: code inside a trainer that gives each training call its own save, and reports facts to the supervisor.

sitecustomize.py calls install() in every Python process of a job, so this file imports almost nothing. It must
parse with Python 3.6. The other files need 3.8, and load only when the program imports its framework.
facts.py describes the protocol. call.py is the interface for the frameworks, each of which has one more file.
"""

import os
import sys

TYPE_CHECKING = False  # importing typing would cost every process several milliseconds
if TYPE_CHECKING:
    from typing import Any, Callable

# For each framework: the adapter's file, and the modules that it adapts after their import.
ADAPTERS = {
    "transformers": ("transformers_trainer", ["transformers.trainer"]),
    "lightning": ("lightning_trainer", ["pytorch_lightning.trainer.trainer", "lightning.pytorch.trainer.trainer"]),
    "modelzoo": ("modelzoo_trainer", ["cerebras.modelzoo.trainer.trainer", "cerebras.modelzoo.trainer.utils"]),
    "pytorch": ("pytorch_trainer", ["waferd"]),
}
RESUME_OPTIONS = {"transformers": "--resume_from_checkpoint", "lightning": "--ckpt_path"}  # as in the framework files
COMMAND_RUNNERS = "fire.core", "click.core", "typer.main"  # the modules that call a command's function
# Each creates some hundred thousand objects, and almost no garbage.
LARGE_MODULES = "torch", "transformers", "transformers.modeling_utils", "transformers.trainer"
FROZEN_BY_PYTHON = 2000  # at most; 3.12 freezes its immortal objects
RANK_VARIABLES = "RANK", "LOCAL_RANK", "NODE_RANK", "SLURM_PROCID", "OMPI_COMM_WORLD_RANK"
SHELL_VARIABLES = "_", "SHLVL", "PWD", "OLDPWD"


def read_words(path: str) -> "list[str]":
    try:
        with open(path, "rb") as file:
            return os.fsdecode(file.read()).split("\0")[:-1]
    except OSError:
        return []


class Process:
    """What identifies this process among those of an attempt, and the seed of its random generators.

    The seed is fresh entropy, as in a plain run. A process that restarts a training repeats the seed of its
    predecessor, and therefore an unseeded split of the data. Only one process of an attempt may repeat each seed.
    """

    def __init__(self, framework: str) -> None:
        self.framework, self.pid = framework, os.getpid()
        self.words = (read_words("/proc/self/cmdline") or getattr(sys, "orig_argv", sys.argv))[1:]
        self.script = os.path.basename(next((word for word in self.words if not word.startswith("-")), ""))[:80]
        self.rank = "/".join(os.environ.get(name, "0") for name in RANK_VARIABLES)
        self.environment, self.directory = dict(os.environ), os.getcwd()
        self.parent_environment = read_words("/proc/%d/environ" % os.getppid())
        self.seed = ""
        self.claim = ""  # the file that reserves a repeated seed
        self.has_resume_option = False  # the script has declared its framework's

    def assignments(self) -> "list[str]":
        """The variables that the job's shell set for this process, such as FOLD in `FOLD=$i python train.py`."""
        inherited = set(self.parent_environment)
        own = {name + "=" + value for name, value in self.environment.items() if name not in SHELL_VARIABLES}
        is_child_of_job = "WAFER_ADAPTER_RUN=" + self.environment.get("WAFER_ADAPTER_RUN", "") in inherited
        is_launched = any(each.startswith("LOCAL_RANK=") for each in own - inherited)  # with a random port
        return sorted(own - inherited) if is_child_of_job and not is_launched else []

    def command(self) -> str:
        """A digest of the arguments, variables and directory. It omits resume_args, which follow a restart."""
        from . import facts

        words = self.words[:]
        places = [at for at, word in enumerate(words) if facts.GIVEN and word.endswith(facts.GIVEN)]
        if places:
            del words[max(places[-1] - (words[places[-1]] == facts.GIVEN), 0) :]
        text = repr((words, self.assignments(), self.directory))
        return facts.digest(text.replace(facts.ROOT, "").replace(facts.CHECKPOINT_ROOT, ""))

    def choose_seed(self) -> int:
        if not self.seed:
            self.seed = os.urandom(8).hex()
            record = os.path.join(os.environ["WAFER_ADAPTER_DIR"], "record")
            if os.path.exists(record) and os.path.getsize(record):
                self.seed = self.repeated_seed() or self.seed
        return int(self.seed, 16)

    def repeated_seed(self) -> str:
        """The seed of the same command, or else that of an interrupted run of the same script.

        The second rule is for a command with a time stamp, and for `wafer resume` with other arguments.
        """
        import atexit

        from . import facts
        from .record import Record

        rows = [row for row in Record(self.framework).history.seeds.values() if row["script"] == self.script]
        command = self.command() if rows else ""
        same = [row for row in rows if row["command"] == command]
        interrupted = [row for row in rows if not row.get("has_ended") or row["job"] != facts.JOB]
        for row in same or interrupted:
            atexit.register(self.note_clash, row["seed"])
            seed = None if len(row.get("clashes", [])) % 2 else row["seeds"].get(self.rank)
            claim = os.path.join(facts.HOME, "seed-%s" % seed)
            try:
                if seed:
                    os.close(os.open(claim, os.O_CREAT | os.O_EXCL))
                    self.claim = claim
                    atexit.register(self.release_seed)
                    return seed
            except FileExistsError:
                pass
        return ""

    def is_before_training(self) -> bool:
        reporter = sys.modules.get(__name__ + ".reporter")
        return os.getpid() == self.pid and not (reporter and reporter.Reporter.current)

    def note_clash(self, seed: str) -> None:
        """A script may create a directory with a random name, which a repeated seed makes again.

        The next attempt then takes a fresh seed. If that fails in the same way, the seed was not the cause.
        """
        from . import facts

        if self.is_before_training() and isinstance(getattr(sys, "last_value", None), FileExistsError):
            facts.report("clash", keep=True, seed=seed, run=facts.RUN)
            if self.claim:
                facts.warn("a file already exists, so the next attempt does not repeat the script's random numbers")

    def release_seed(self) -> None:
        """`train.py --prepare` must leave the seed to the `train.py` that follows it."""
        if self.is_before_training() and os.path.exists(self.claim):
            os.unlink(self.claim)

    def watch_options(self, argparse: "Any") -> None:
        """A script that has the resume option may use it for more than its trainer, such as for its own state."""
        initialize, option = argparse.Action.__init__, RESUME_OPTIONS.get(self.framework)

        def adapted_initialize(action: "Any", *words: "Any", **options: "Any") -> None:
            initialize(action, *words, **options)
            self.has_resume_option |= option in (action.option_strings or ())

        if option:
            adapted_initialize.__wrapped__ = initialize  # type: ignore[attr-defined]
            argparse.Action.__init__ = adapted_initialize

    def watch_command(self) -> None:
        """Call this inside a training. Fire, Click and Typer pass an option as a parameter of a running function."""
        parameter, is_declared = RESUME_OPTIONS.get(self.framework, "").lstrip("-"), False
        frame = sys._getframe()
        while frame.f_back:
            code, is_command = frame.f_code, frame.f_back.f_globals.get("__name__") in COMMAND_RUNNERS
            if is_command or frame.f_globals.get("__name__") == "__main__":  # a decorator may lie between
                is_declared |= parameter in code.co_varnames[: code.co_argcount + code.co_kwonlyargcount]
            self.has_resume_option |= is_command and is_declared
            frame = frame.f_back

    def seed_module(self, module: "Any") -> None:
        if os.getpid() != self.pid:  # forked children that import a library get different states in a plain run
            return
        seed = self.choose_seed()
        # The three libraries use the same algorithm, so equal seeds would give related numbers.
        if module.__name__ == "torch" and hasattr(module, "default_generator"):
            module.default_generator.manual_seed(seed >> 1)
            if self.framework == "pytorch":  # a loop's set-up may draw constants on its GPU
                module.cuda.manual_seed_all(seed >> 2)
        elif module.__name__ == "numpy.random":
            module.seed([seed >> 32, seed & 0xFFFFFFFF, 1])
        elif hasattr(module, "SystemRandom"):  # not a project's own random.py
            module.seed(seed)


def execute_without_collection(loader: "Any", module: "Any") -> None:
    """The garbage collector would take a seventh of the time that a restart spends on its imports."""
    import gc

    threshold = gc.get_threshold()[0]
    if not threshold or not gc.isenabled() or gc.get_freeze_count() > FROZEN_BY_PYTHON:
        loader.exec_module(module)
        return
    gc.set_threshold(0)
    try:
        loader.exec_module(module)
    finally:
        gc.freeze()  # together, these move the new objects to the oldest generation without a scan
        gc.unfreeze()
        gc.set_threshold(gc.get_threshold()[0] or threshold)


class Loader:
    """Runs an action after the real loader has executed a module."""

    def __init__(self, loader: "Any", action: "Callable[[Any], None]") -> None:
        self.loader, self.action = loader, action

    def __getattr__(self, name: str) -> "Any":
        return getattr(self.loader, name)

    def exec_module(self, module: "Any") -> None:
        module.__loader__ = module.__spec__.loader = self.loader
        if module.__name__ in LARGE_MODULES and sys.implementation.name == "cpython":
            execute_without_collection(self.loader, module)
        else:
            self.loader.exec_module(module)
        run_guarded(self.action, module)


class EmptyLoader:
    """For the package waferd, where it is not installed."""

    def create_module(self, spec: "Any") -> None:
        return None

    def exec_module(self, module: "Any") -> None:
        pass


class Finder:
    def __init__(self, actions: "dict[str, Callable[[Any], None]]") -> None:
        self.actions = actions
        self.searching = set()  # type: set[str]

    def find_spec(self, name: str, path: "Any" = None, target: "Any" = None) -> "Any":
        if name not in self.actions or name in self.searching:  # another hook may search from the start again
            return None
        self.searching.add(name)
        try:
            specs = (each.find_spec(name, path, target) for each in sys.meta_path if hasattr(each, "find_spec"))
            spec = next(filter(None, specs), None)  # type: Any
        finally:
            self.searching.discard(name)
        if name == "waferd" and not (spec and spec.has_location):  # a directory with that name is no package
            from importlib.machinery import ModuleSpec

            spec = ModuleSpec(name, EmptyLoader())  # type: ignore[arg-type]
        if spec and hasattr(spec.loader, "exec_module"):
            spec.loader = Loader(spec.loader, self.actions[name])
        return spec


def run_guarded(action: "Callable[[Any], None]", argument: "Any") -> None:
    try:
        action(argument)
    except Exception as error:
        try:
            from . import facts

            facts.report_fault(error)
        except Exception:
            pass  # the scratch directory, which has this package too, may be gone


def add_hooks(framework: str) -> None:
    global process
    process = Process(framework)
    file, modules = ADAPTERS[framework]

    def adapt(module: "Any") -> None:
        from . import facts

        __import__(__name__ + "." + file, fromlist=["adapt"]).adapt(module)
        facts.report("attached")

    actions = dict.fromkeys(LARGE_MODULES, lambda module: None)  # type: dict[str, Callable[[Any], None]]
    actions.update(dict.fromkeys(["random", "numpy.random", "torch"], process.seed_module))
    actions.update(dict.fromkeys(modules, adapt), argparse=process.watch_options)
    imported = [name for name in actions if name in sys.modules]  # by a .pth file
    sys.meta_path.insert(0, Finder(actions))
    for name in imported:
        run_guarded(actions[name], sys.modules[name])
    given = os.environ.get("WAFER_RESUME_FROM")
    if given and any(given in word for word in process.words):
        from . import facts

        facts.report("given")


def decline_old_python(module: "Any") -> None:
    """The program runs as it would without the adapter. This Python may be unable to parse facts.py."""
    import itertools

    if module.__name__ == "waferd":
        module.resumable = lambda items=None, *, also=(): itertools.count() if items is None else items
    text = "the trainer adapter needs Python 3.8 or later, but the job has %d.%d" % sys.version_info[:2]
    with open(os.path.join(os.environ["WAFER_ADAPTER_DIR"], "facts"), "a") as file:
        file.write('{"fact": "warning", "text": "%s, so only the script itself can resume"}\n' % text)
        file.write('{"fact": "declined"}\n')


process = None  # type: Any


def install(framework: str) -> None:
    """Adapt `framework` when the program imports it. This never raises an exception."""
    if framework not in ADAPTERS or not os.environ.get("WAFER_ADAPTER_DIR") or process:
        return
    if sys.version_info >= (3, 8):
        run_guarded(add_hooks, framework)
    else:
        sys.meta_path.insert(0, Finder(dict.fromkeys(ADAPTERS[framework][1], decline_old_python)))
