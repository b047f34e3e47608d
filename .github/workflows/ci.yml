name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: node:26-bookworm
      # Tests create namespaces and mounts, and need an init process that reaps orphans.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          # Upgrade tests build earlier commits.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/toolchains
      - run: .ci/run
