# tests/combinations — one program under every pair of features
dist_check_SCRIPTS += tests/combinations/peers.sh tests/combinations/local.sh
EXTRA_DIST += tests/combinations/gate.py tests/combinations/job.py tests/combinations/pairs.py \
  tests/combinations/row.py tests/combinations/run.py tests/combinations/sites.py tests/combinations/table.py \
  tests/combinations/train.sh tests/combinations/image.py
