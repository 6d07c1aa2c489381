"""Runs a ModelZoo configuration for Cerebras systems on the GPUs of the job's fallback pool.

ModelZoo uses one GPU. Its option enable_distributed does not work in release 2.10: the model bypasses the wrapper
that averages the gradients, and the sampler gives every rank the same batches. So this file starts a rank for each
GPU. Each loads the configuration's global batch and trains on its share, and the ranks then average their gradients.
The schedule and the position in the data therefore stay those of the Cerebras system.
"""

from __future__ import annotations

import copy
import functools
import importlib
import os
import sys
import weakref
from typing import Any, Callable

from . import facts, process
from .guards import guarded

SHARES = "WAFER_ADAPTER_SHARES"  # set in the ranks that spread() has started


def device_of(init: Any) -> str:
    return str(init.backend.get("backend_type") or init.device).upper()


def shared_batch(config: Any) -> int:
    """The size of a phase's batches, or 0 if its loader might divide the data among the ranks by itself."""
    data = config.fit.train_dataloader
    loader = data.get_orig_class()(**data.get_orig_class_args())
    loader = loader.create_dataloader() if hasattr(loader, "create_dataloader") else loader
    sampler = getattr(loader, "batch_sampler", None)
    is_shared = isinstance(sampler, sys.modules["cerebras.pytorch"].utils.data.DistributedSampler)
    return int(sampler.kwargs["batch_size"] or 0) if sampler is not None and is_shared else 0


@guarded
def count_ranks(validate: Callable[[Any], Any], params: Any, hosts: int) -> int:
    """The ranks to start on each host, or 0 if the training is to stay in this process."""
    gpus = sys.modules["torch"].cuda.device_count()
    configs = validate(copy.deepcopy(params)) if gpus * hosts > 1 else []
    if not configs or any(device_of(config.init) not in ("CSX", "GPU") for config in configs):
        return 0
    batches = [shared_batch(config) for config in configs]
    counts = [n for n in range(1, gpus + 1) if all(batch and batch % (n * hosts) == 0 for batch in batches)]
    used = max(counts, default=0) * hosts or 1
    if used < gpus * hosts:
        why = "its batch size is no multiple of that" if all(batches) else "its data loader is no ModelZoo map dataset"
        facts.warn(f"the job has {gpus * hosts} GPUs, but {why}, so ModelZoo uses {used}")
    return used // hosts if used > 1 else 0


def only_compiles(params: Any) -> bool:
    phases = params["trainer"] if isinstance(params["trainer"], list) else [params]
    backends = [phase.get("trainer", {}).get("init", {}).get("backend") or {} for phase in phases]
    return all(backend.get("compile_only") or backend.get("validate_only") for backend in backends)


def skip_compilation(params: Any) -> None:
    """The backend for GPUs ignores these options, and would train. A script's training may follow, and must run."""
    if not facts.IS_ON_GPUS or not guarded(only_compiles)(params):
        return
    text = "--compile_only and --validate_only need a Cerebras system, so that command did nothing on the GPUs"
    facts.warn(text)
    is_in_script = f"WAFER_JOB_ID={facts.JOB}" in process.parent_environment
    sys.exit(0 if is_in_script else f"Waferd: {text}")


def spread(validate: Callable[[Any], Any], params: Any) -> None:
    """Replace this process with torchrun if the job has several GPUs and its user has not started the ranks."""
    if not facts.IS_ON_GPUS or "LOCAL_RANK" in os.environ or not process.script:
        return
    hosts = int(os.environ.get("WAFER_HOSTS", "1"))
    ranks = count_ranks(validate, params, hosts)
    if not ranks and int(os.environ.get("WAFER_HOST_RANK", "0")):
        sys.exit(0)  # it would only repeat the first host's training, into the same files
    if not ranks:
        return
    options = {
        "nnodes": hosts,
        "nproc_per_node": ranks,
        "node_rank": os.environ["WAFER_HOST_RANK"],
        "master_addr": os.environ["WAFER_MASTER_ADDR"],
        "master_port": os.environ["WAFER_MASTER_PORT"],
    }
    launcher = [sys.executable, "-m", "torch.distributed.run", *(f"--{key}={value}" for key, value in options.items())]
    process.release_seed()
    sys.stdout.flush()
    os.execve(sys.executable, [*launcher, "--no_python", sys.executable, *process.words], {**os.environ, SHARES: "1"})


def adapt_backend(utils: Any) -> None:
    create = utils.create_backend_from_config

    @functools.wraps(create)
    def create_on_gpus(init: Any) -> Any:
        if device_of(init) == "CSX":
            init.backend["backend_type"] = "GPU"
        if SHARES in os.environ:
            join_ranks()
            init.backend["enable_distributed"] = False
        return create(init)

    utils.create_backend_from_config = create_on_gpus


def join_ranks() -> None:
    """Only the main process runs ModelZoo's step closures, which log and save."""
    torch = sys.modules["torch"]
    if torch.distributed.is_initialized():  # in an earlier phase
        return
    if torch.cuda.is_available():
        torch.cuda.set_device(int(os.environ["LOCAL_RANK"]))
    torch.distributed.init_process_group("nccl" if torch.cuda.is_available() else "gloo")
    backend: Any = importlib.import_module("cerebras.pytorch.backend.gpu_backend").GpuBackendImpl
    backend.is_main_process = torch.distributed.get_rank() == 0


def average_gradients(model: Any) -> None:
    """A rank has no gradient for an expert that its share has not used."""
    torch = sys.modules["torch"]
    parameters = [each for each in model.parameters() if each.requires_grad]
    counts = torch.tensor([float(each.grad is not None) for each in parameters], device=parameters[0].device)
    torch.distributed.all_reduce(counts)
    for at in counts.nonzero().flatten().tolist():
        parameter = parameters[at]
        if parameter.grad is None:
            parameter.grad = torch.zeros_like(parameter)
        torch.distributed.all_reduce(parameter.grad.div_(torch.distributed.get_world_size()))


def adapt_steps(trainer_class: Any) -> None:
    step, backward = trainer_class.training_step, trainer_class.backward
    rank, count = int(os.environ["RANK"]), int(os.environ["WORLD_SIZE"])
    torch = sys.modules["torch"]
    begun: weakref.WeakSet[Any] = weakref.WeakSet()

    def share_of(value: Any) -> Any:
        return value.chunk(count)[rank] if isinstance(value, torch.Tensor) and value.dim() else value

    @functools.wraps(step)
    def step_on_share(trainer: Any, batch: Any) -> Any:
        if trainer not in begun:  # without a seed, each rank has other initial weights
            begun.add(trainer)
            for parameter in trainer.model.parameters():
                torch.distributed.broadcast(parameter.data, 0)
        return step(trainer, torch.utils._pytree.tree_map(share_of, batch))

    @functools.wraps(backward)
    def backward_together(trainer: Any, outputs: Any) -> None:
        backward(trainer, outputs)
        average_gradients(trainer.model)

    trainer_class.training_step, trainer_class.backward = step_on_share, backward_together
