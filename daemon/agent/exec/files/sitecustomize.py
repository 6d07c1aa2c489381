"""Makes Python import a job's code from its snapshot, and not from the directory that was submitted.

wafer-run puts this file on PYTHONPATH, beside the file `paths` (see submitted.c). It must work with Python 3.6.
It also loads watch.py, and a framework's adapter, for which the job needs no snapshot.
Adding the source directories to PYTHONPATH would not do: they would hide installed modules of the same name,
and a script may activate an environment that the client never saw.
"""

import atexit
import os
import sys
from importlib.machinery import ModuleSpec, PathFinder
from importlib.util import module_from_spec, spec_from_file_location

HERE = os.path.dirname(__file__)
SEARCHED_ENTRIES = 1000


def is_within(path: str, directory: str) -> bool:
    return bool(directory) and (path + "/").startswith(directory + "/")


def is_installed(path: str) -> bool:
    return "/site-packages/" in path + "/" or "/dist-packages/" in path + "/"


class SnapshotFinder:
    def __init__(self, rows: "list[tuple[str, str, str]]") -> None:
        _, original, copy = rows[0]
        self.original, self.copy = original and os.path.realpath(original), os.path.realpath(copy)
        self.directories = [path for kind, path, _ in rows if kind == "path"]
        self.modules = {name: path for kind, name, path in rows if kind == "module"}
        self.needs = {package: needed for kind, package, needed in rows if kind == "original"}
        self.nested = {os.path.basename(package) for package in self.needs}

    def relative(self, path: str) -> str:
        """The path within the project, or "" if it is no source of the project."""
        path = os.path.realpath(path)
        for root in self.copy, self.original:
            if is_within(path, root) and not is_installed(path[len(root) :]):
                return os.path.relpath(path, root)
        return ""

    def root_of(self, relative: str) -> str:
        """A package keeps its original path while the snapshot lacks a file that it needs."""
        for package, needed in self.needs.items():
            if is_within(relative, package) and not os.path.exists(os.path.join(self.copy, needed)):
                return self.original
        return self.copy

    def extend_path(self) -> None:
        """Put the copy of each directory before the original, which still supplies ignored modules."""
        entries = []
        for entry in sys.path:
            relative = self.relative(entry)
            copy = os.path.normpath(os.path.join(self.copy, relative))
            entries += [copy, entry] if relative and os.path.exists(copy) else [entry]
        entries += [os.path.normpath(os.path.join(self.copy, path)) for path in self.directories]
        sys.path[:] = dict.fromkeys(entries)

    def submitted_file(self, name: str) -> str:
        """The file of a module that was installed as editable, although this host may have another version."""
        first_installed = next((i for i, entry in enumerate(sys.path) if is_installed(entry)), len(sys.path))
        earlier = None if "." in name else PathFinder.find_spec(name, sys.path[:first_installed])
        if earlier and earlier.has_location:  # the standard library and the script's directory come first
            return ""
        path = self.modules[name]
        return path if path.endswith((".py", ".so")) else path + "/__init__.py"

    def find_spec(self, name: str, path: "list[str] | None" = None, target: None = None) -> "ModuleSpec | None":
        if path is not None and name not in self.modules and name.rpartition(".")[2] not in self.nested:
            return None  # a submodule follows its package
        spec = None
        for finder in sys.meta_path[sys.meta_path.index(self) + 1 :]:  # type: ignore[arg-type]
            if spec is None and hasattr(finder, "find_spec"):
                spec = finder.find_spec(name, path, target)
        found = spec.origin if spec and spec.has_location and spec.origin else ""
        relative = found and self.relative(found)
        if not relative and name in self.modules and not is_within(found, self.copy):
            relative = self.submitted_file(name)
        wanted = os.path.join(self.root_of(relative), relative)
        if not relative or wanted == found or (is_within(found, self.copy) and is_within(wanted, self.copy)):
            return spec
        if os.path.isfile(wanted):
            return spec_from_file_location(name, wanted)
        if not found and os.path.isdir(os.path.dirname(wanted)):  # a namespace package
            others = (spec.submodule_search_locations if spec else None) or []
            spec = ModuleSpec(name, None, is_package=True)
            spec.submodule_search_locations = list(dict.fromkeys([os.path.dirname(wanted), *others]))
        return spec


def repoint_file(path: str, copy: str, original: str) -> bool:
    try:
        with open(path, "rb") as file:
            parts = os.fsdecode(file.read()).split(copy)
        targets = [original + part.replace('"', "'").replace("\n", "'").partition("'")[0] for part in parts[1:]]
        if not targets or not all(os.path.exists(each) or os.path.exists(each + ".py") for each in targets):
            return False  # the job still needs a path that only its snapshot has
        temporary = f"{path}.{os.urandom(8).hex()}"
        with open(temporary, "wb") as new:
            new.write(os.fsencode(original.join(parts)))
        os.chmod(temporary, os.stat(path).st_mode)
        os.replace(temporary, path)
    except OSError:
        return False
    return True


def repoint_installs(directory: str, copy: str, original: str) -> None:
    """After `pip install -e .` in the job, point the user's environment at the original, as a plain run would."""
    try:
        names = os.listdir(directory)
    except OSError:
        return
    installs = [name for name in names if name.endswith(".pth") or ("editable_" in name and name.endswith(".py"))]
    if sum(repoint_file(os.path.join(directory, name), copy, original) for name in installs):
        for name in names:
            repoint_file(os.path.join(directory, name, "direct_url.json"), copy, original)


def load_adapter() -> None:
    """adapter.c writes the settings just before the program starts, so a converter runs without the adapter."""
    directory = os.path.join(HERE, "adapter")
    try:
        with open(os.path.join(directory, "settings"), "rb") as file:
            settings = dict(line.split("=", 1) for line in os.fsdecode(file.read()).split("\n") if line)
    except OSError:
        return
    os.environ.update(settings, WAFER_ADAPTER_DIR=directory)
    spec = PathFinder.find_spec("waferd_adapters", [HERE])
    if spec and spec.loader:
        module = sys.modules[spec.name] = module_from_spec(spec)
        spec.loader.exec_module(module)
        module.install(settings["WAFER_ADAPTER"])


def report(fact: str) -> None:
    """Append a fact, if the job has an adapter. adapters/facts.py describes them."""
    try:
        file = os.open(os.path.join(HERE, "adapter", "facts"), os.O_WRONLY | os.O_APPEND)
        os.write(file, fact.encode() + b"\n")
        os.close(file)
    except OSError:
        pass


def is_under(root: str, module: str) -> bool:
    """Whether a directory under `root` has this module. The search is bounded, since `root` may hold a dataset."""
    relative, directories = module.replace(".", "/"), [root]
    for directory in directories:
        path = os.path.join(directory, relative)
        try:
            listings = zip(range(20), os.walk(path))  # a directory such as wandb/ may hold only logs
            is_package = any(name.endswith(".py") for _, (_, _, names) in listings for name in names)
            if is_package or os.path.exists(path + ".py"):
                return True
            with os.scandir(directory) as entries:
                for _, entry in zip(range(SEARCHED_ENTRIES - len(directories)), entries):
                    if entry.is_dir() and entry.name[0] != "." and not is_installed(entry.path):
                        directories.append(entry.path)
        except OSError:
            continue
    return False


def main_module() -> str:
    """The argument of `python -m`. sys.argv lacks it."""
    try:
        with open("/proc/self/cmdline", "rb") as file:
            word = os.fsdecode(file.read()).split("\0")[-1 - len(sys.argv)]
    except (OSError, IndexError):
        return ""
    return word.partition("m")[2] if word.startswith("-") else word


def report_failed_import(workdir: str) -> None:
    """At exit. A library may wrap the ImportError, and `python -m` keeps "-m" in argv until it finds the module."""
    error, program = getattr(sys, "last_value", None), "".join(getattr(sys, "argv", [])[:1])
    chain = []  # type: list[BaseException]
    while error is not None and len(chain) < 10:
        chain.append(error)
        error = error.__cause__ or error.__context__
    names = [each.name for each in chain if isinstance(each, ImportError)]
    if program == "-m" and not chain:
        names.append(main_module())
    if names and program in ("-c", "-", ""):
        report('{"fact": "unimported", "is_inline": true}')
    elif names:
        is_local = any(name and name not in sys.modules and is_under(workdir, name) for name in names)
        report('{"fact": "unimported", "is_local": %s}' % ("true" if is_local else "false"))


def report_hidden_module(directory: str) -> None:
    """At exit. A plain run may have preferred a module in `directory` to an installed one."""
    for name in [name for name in list(sys.modules) if "." not in name]:
        own = os.path.join(directory, name)
        if os.path.exists(own + ".py") or os.path.exists(own + "/__init__.py"):
            file = getattr(sys.modules.get(name), "__file__", None) or ""
            if is_installed(file):
                text = "an installed module hid one in the current directory; to prefer that, add . to PYTHONPATH"
                report('{"fact": "warning", "text": "%s"}' % text)
                return


def keep_current_directory() -> None:
    """In a plain run, PYTHONPATH=src:$PYTHONPATH has an empty entry, which means the current directory.

    `module load` gives the same value here, but adds no such entry in a plain run. The directory therefore comes
    last, where it hides no module.
    """
    entries = os.environ.get("PYTHONPATH", "").split(os.pathsep)
    if all(os.path.basename(entry) == os.path.basename(HERE) for entry in entries):
        return
    try:
        directory = os.getcwd()
    except OSError:
        return
    if directory not in sys.path:
        sys.path.append(directory)
        atexit.register(report_hidden_module, directory)


def load_watch(original: str, copy: str) -> None:
    spec = PathFinder.find_spec("waferd_watch", [HERE])
    if original and spec and spec.loader and hasattr(sys, "addaudithook"):
        module = module_from_spec(spec)
        spec.loader.exec_module(module)
        module.install(original, copy, HERE)


def install() -> None:
    with open(os.path.join(HERE, "paths"), "rb") as file:
        words = os.fsdecode(file.read()).split("\0")
    rows = [(words[i], words[i + 1], words[i + 2]) for i in range(0, len(words) - 2, 3)]
    job = rows[0][0]
    if os.environ.get("WAFER_JOB_ID", job) != job:  # a job that this one submitted has inherited PYTHONPATH
        return
    slurm_job = os.environ.get("WAFER_SLURM_JOB_ID")
    if slurm_job and os.environ.get("SLURM_JOB_ID", slurm_job) != slurm_job:  # the same, through the real sbatch
        return
    if os.environ.get("WAFER_OWNS_PYTHONPATH"):  # a plain run would begin without PYTHONPATH
        keep_current_directory()
        atexit.register(report_failed_import, rows[0][2] or rows[0][1] or ".")
    load_adapter()
    if not rows[0][2]:  # the job has no snapshot
        return
    finder = SnapshotFinder(rows)
    for entry in filter(is_installed, sys.path if finder.original else []):
        if not is_within(os.path.realpath(entry), finder.copy):
            repoint_installs(entry, finder.copy, finder.original)
            atexit.register(repoint_installs, entry, finder.copy, finder.original)  # this process may be pip
    finder.extend_path()
    place = sys.meta_path.index(PathFinder) if PathFinder in sys.meta_path else 0
    sys.meta_path.insert(place, finder)  # type: ignore[arg-type]
    load_watch(finder.original, finder.copy)


def run_hidden_module() -> None:
    """Run the sitecustomize that Python would have found without this one."""
    spec = PathFinder.find_spec("sitecustomize")
    if spec and spec.loader:
        module = sys.modules["sitecustomize"] = module_from_spec(spec)
        spec.loader.exec_module(module)


sys.path[:] = [entry for entry in sys.path if entry != HERE]
install()
run_hidden_module()
