name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  # Unlike in CI, a flaky test or a step that exceeds its CPU budget fails here.
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 100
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
      - run: .ci/container ./dev test --full --strict
      - uses: actions/upload-artifact@b7c566a772e6b6bfb58ed0dc250532a479d7789f # v6.0.0
        if: failure()
        with:
          name: logs-gate
          path: build/log

  step:
    name: ${{ matrix.step }}
    runs-on: ubuntu-24.04
    timeout-minutes: 270
    strategy:
      fail-fast: false
      matrix:
        # The nightly steps of tests/steps.sh. The parts of `deploy` need separate machines.
        step:
          - faults
          - seeds
          - sanitizers
          - matrix
          - upgrades
          - deploy/packages
          - deploy/docker
          - deploy/tutorial
          - deploy/kubernetes
          - deploy/platforms
          - mutants
          - stress
        include:
          - step: deploy/docker
            options: --docker
          - step: deploy/tutorial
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
          name: logs-${{ strategy.job-index }}
          path: |
            build/log
            build/test-clang/tests/model/fuzz/found/*-*
            clients/go/**/testdata/fuzz
