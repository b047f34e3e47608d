name: Extended tests

on:
  schedule:
    - cron: "17 2 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  long:
    strategy:
      fail-fast: false
      # A job may take six hours at most, so the tier is split.
      matrix:
        include:
          - suites: runtimes benchmarks
          - suites: clients apps migration proxies brokers keycloak stoppages
          - suites: year fuzzer damage
          - suites: deploy
          - suites: systemd kubernetes
          - suites: full-length
          - suites: more-seeds joins
          - suites: planted
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container:
      image: node:26-bookworm
      options: --privileged --init
      # The tests' Docker daemon cannot keep its images on the container's overlay file system.
      volumes: [/tmp]
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/toolchains
      - run: npm ci --no-audit --no-fund
      - run: npm run test:long -- ${{ matrix.suites }}
        # Leaves time to upload the logs.
        timeout-minutes: 340
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: long-suite-logs-${{ strategy.job-index }}
          path: .build/long
          include-hidden-files: true
