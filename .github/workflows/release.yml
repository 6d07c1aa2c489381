# Attaches the portable archive, the wheel, their libraries' sources and the Debian packages to the release of a tag such as v1.2.3.
# This workflow passes actionlint, but has not run on GitHub, and nothing has been built for arm64.
name: Release

on:
  push:
    tags: ['v[0-9]*']

permissions:
  contents: read

jobs:
  build:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    container: debian:12
    steps:
      # The mirrors have the sources of current versions only.
      - run: apt-get update && apt-get upgrade -y && apt-get install -y --no-install-recommends ca-certificates git python3-pip
      - uses: actions/checkout@v5
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: scripts/install-deps build gcc chart packages && echo "$(scripts/install-deps --cache)/gcc/commands" >>"$GITHUB_PATH"
      - run: scripts/release "${GITHUB_REF_NAME#v}" release
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.runner }}
          path: release/
          if-no-files-found: error

  attach:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v5
        with:
          merge-multiple: true
      - run: sha256sum -- *.tar.gz *.whl *.tar *.deb >SHA256SUMS
      # A new release gets its files before it is published, because an immutable release accepts none later.
      - run: |
          set -- *.tar.gz *.whl *.tar *.deb SHA256SUMS
          if gh release view "$GITHUB_REF_NAME" >/dev/null 2>&1; then
            gh release upload "$GITHUB_REF_NAME" --clobber -- "$@"
          else
            gh release create "$GITHUB_REF_NAME" --verify-tag --notes 'See CHANGELOG.md.' -- "$@"
          fi
