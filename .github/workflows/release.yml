name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  long:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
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
      - run: npm run test:long
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: long-suite-logs
          path: .build/long
          include-hidden-files: true

  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: node:26-bookworm
      options: --privileged --init
      # The Docker daemon of .ci/release cannot keep its images on the container's overlay file system.
      volumes: [/tmp]
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/toolchains
      - uses: azure/setup-helm@v4
        with:
          version: v4.2.0
      - run: .ci/release "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: .build/release/${{ github.ref_name }}
          include-hidden-files: true
          compression-level: 0
          if-no-files-found: error

  # Only this job may write to the repository, and it runs no code from dependencies.
  draft:
    needs: [ci, long, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          name: release
          path: .build/release/${{ github.ref_name }}
      - run: .ci/draft-release "$GITHUB_REF_NAME"
        env:
          GH_TOKEN: ${{ github.token }}
