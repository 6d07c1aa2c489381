"""serve_transformers.py NAME [OPTION...]: run `transformers serve` as a replica of a service.

That server has no API key and no option for a socket, so this gives it Waferd's private socket.
Clients request the model as NAME. The options are those of `transformers serve`.
"""

import functools
import os
import sys
import tempfile
from pathlib import Path

import uvicorn
from transformers.cli.serving.model_manager import ModelManager
from transformers.cli.transformers import main

name = sys.argv[1]
# The server uses the model's path as its name, and would list only the models in the hub cache.
model = Path(os.environ["WAFER_MODEL_DIR"]).resolve()
os.chdir(tempfile.mkdtemp())
Path(name).symlink_to(model)
ModelManager.get_gen_models = lambda *_: [{"id": name, "object": "model"}]
uvicorn.Config = functools.partial(uvicorn.Config, uds=os.environ["WAFER_SERVE_SOCKET"])
sys.argv.insert(1, "serve")
main()
