# This workflow passes actionlint, but has not run on GitHub.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: debian:12
      # The tests create namespaces, mounts and systemd containers, and leave orphans for PID 1 to reap.
      options: --privileged --init
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates ccache git
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the lint and the compatibility tests need earlier releases
      - run: git config --global --add safe.directory "$PWD"
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache/waferd/ccache
            ~/.cache/waferd/releases
          key: builds-${{ github.sha }}
          restore-keys: builds-
      - run: scripts/install-deps gcc && echo "$(scripts/install-deps --cache)/gcc/commands" >>"$GITHUB_PATH"
      - run: .ci/run
