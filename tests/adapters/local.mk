# tests/adapters — the trainer adapters, with a stand-in for the supervisor
dist_check_SCRIPTS += tests/adapters/transformers.sh tests/adapters/lightning.sh tests/adapters/modelzoo.sh \
  tests/adapters/call.sh tests/adapters/choose.sh tests/adapters/pytorch.sh tests/adapters/loop_state.sh \
  tests/adapters/loop_state_oldest.sh
EXTRA_DIST += tests/adapters/lib.sh tests/adapters/supervisor.py tests/adapters/toy.py tests/adapters/test_call.py \
  tests/adapters/test_choose.py tests/adapters/test_transformers.py tests/adapters/test_lightning.py \
  tests/adapters/test_modelzoo.py tests/adapters/test_pytorch.py tests/adapters/test_loop_state.py
EXTRA_DIST += tests/cuda/device.cpp tests/cuda/fake_cuda.py tests/cuda/lib.sh tests/cuda/make_python.py
dist_check_SCRIPTS += tests/adapters/loop_cuda.sh tests/adapters/loop_saves.sh tests/adapters/loop_formats.sh
EXTRA_DIST += tests/adapters/loop_case.py tests/adapters/test_loop_cuda.py tests/adapters/test_loop_saves.py \
  tests/adapters/test_loop_formats.py tests/compat/loop-save-1.tar.gz tests/compat/loop-save-2.tar.gz
dist_check_SCRIPTS += tests/adapters/lightning_epochs.sh tests/adapters/lightning_epochs_cuda.sh tests/adapters/lightning_cuda.sh \
  tests/adapters/transformers_cuda.sh
EXTRA_DIST += tests/adapters/test_lightning_epochs.py tests/compat/lightning-key-1.tar.gz
dist_check_SCRIPTS += tests/adapters/lightning_saves.sh tests/adapters/lightning_saves_oldest.sh
EXTRA_DIST += tests/adapters/test_lightning_saves.py
dist_check_SCRIPTS += tests/adapters/releases.sh tests/adapters/releases_oldest.sh tests/adapters/releases_newest.sh \
  tests/adapters/releases_pypi.sh tests/adapters/loop_frameworks.sh
dist_check_SCRIPTS += tests/adapters/transformers_private.sh tests/adapters/transformers_private_oldest.sh \
  tests/adapters/transformers_private_newest.sh tests/adapters/transformers_private_cuda.sh tests/adapters/trl_private.sh
EXTRA_DIST += tests/adapters/test_transformers_private.py tests/adapters/test_trl_private.py
EXTRA_DIST += tests/adapters/test_releases.py tests/adapters/test_loop_frameworks.py
dist_check_SCRIPTS += tests/adapters/save_buffer.sh
EXTRA_DIST += tests/adapters/test_save_buffer.py
