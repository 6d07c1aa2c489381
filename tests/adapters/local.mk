# tests/adapters — the trainer adapters, with a stand-in for the supervisor
dist_check_SCRIPTS += tests/adapters/transformers.sh tests/adapters/lightning.sh tests/adapters/modelzoo.sh \
  tests/adapters/call.sh tests/adapters/choose.sh
EXTRA_DIST += tests/adapters/lib.sh tests/adapters/supervisor.py tests/adapters/toy.py tests/adapters/test_call.py \
  tests/adapters/test_choose.py tests/adapters/test_transformers.py tests/adapters/test_lightning.py \
  tests/adapters/test_modelzoo.py
