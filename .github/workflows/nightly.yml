name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  step:
    name: ${{ matrix.step }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        # The steps of --all in tests/steps.sh. Each one runs the builds that it needs.
        step:
          - mutants
          - planted
          - long
          - clangall
          - soak
          - slow
          - redis-limits
          - slow-cluster
          - million-sets
          - cluster-redis
          - allengines
          - failovers
          - sdksall
          - conformanceall
          - sqsall
          - sqsclients
          - upgradesall
          - raft-traces
          - releasedall
          - frameworks
          - celery
          - kubernetes
          - docker
          - arm64
          - packages
          - debian12
          - debian13
          - fuzz
          - placement
        include:
          - step: docker
            options: --docker
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
          fetch-depth: 0 # The compatibility tests build earlier releases.
      - uses: actions/cache/restore@0057852bfaa89a56745cba8c7296529d2fc39830 # v4.3.0
        with:
          path: ~/.cache/rukun-container
          key: builds-${{ github.sha }}
          restore-keys: builds-
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          micromamba-version: 2.9.0-0
          init-shell: none
      - run: .ci/container ${{ matrix.options }} ./dev test ${{ matrix.step }}
      - uses: actions/upload-artifact@b7c566a772e6b6bfb58ed0dc250532a479d7789f # v6.0.0
        if: failure()
        with:
          name: logs-${{ matrix.step }}
          path: |
            build/log
            build/test-clang/tests/fuzz/found/*-*
            clients/go/**/testdata/fuzz
