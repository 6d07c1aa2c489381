# tests/images — container images, with Apptainer and a registry on loopback
dist_check_SCRIPTS += tests/images/run.sh tests/images/policies.sh tests/images/added_host.sh tests/images/fallback.sh
dist_check_SCRIPTS += tests/images/own_containers.sh
EXTRA_DIST += tests/images/added_host.py tests/images/bench.py tests/images/fallback.py tests/images/jobs.py \
  tests/images/main.py tests/images/policies.py tests/images/registry.py tests/images/user.py tests/bench/images.sh
