"""serve_transformers.py NAME [OPTION...]: run `transformers serve` as a replica of a service.

That server has no API key and no option for a socket, so this gives it Waferd's private socket.
Clients request the model as NAME. The options are those of `transformers serve`.
"""

import functools
import json
import os
import sys
import tempfile
from pathlib import Path

import uvicorn
from transformers.cli.serving.model_manager import ModelManager
from transformers.cli.transformers import main
from transformers.utils import cached_file

name = sys.argv[1]
model = Path(os.environ["WAFER_MODEL_DIR"]).resolve()  # the replica's own copy

# The server loads a PEFT adapter only if the base model's files are beside it.
adapter = model / "adapter_config.json"
if adapter.exists() and not (model / "config.json").exists():
    base = json.loads(adapter.read_text())["base_model_name_or_path"]
    for file in Path(cached_file(base, "config.json")).parent.iterdir():
        if not (model / file.name).exists():
            (model / file.name).symlink_to(file)

# It uses the model's path as its name, and would list only the models in the hub cache.
os.chdir(tempfile.mkdtemp())
Path(name).symlink_to(model)
ModelManager.get_gen_models = lambda *_: [{"id": name, "object": "model"}]
uvicorn.Config = functools.partial(uvicorn.Config, uds=os.environ["WAFER_SERVE_SOCKET"])
sys.argv.insert(1, "serve")
main()
