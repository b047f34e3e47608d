name: Toolchains
description: Installs Go, Python and micromamba in the job's Node container, and lets root use the checkout.

runs:
  using: composite
  steps:
    - uses: actions/setup-go@v6
      with:
        go-version: "1.27"
        cache: false
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
    # actions/setup-python installs the runner's build, which needs a newer glibc than the container has.
    - run: |
        micromamba create --yes --quiet --prefix /opt/python --channel conda-forge python=3.15
        echo /opt/python/bin >>"$GITHUB_PATH"
      shell: bash
    # The runner's user owns the checkout, but the container runs as root.
    - run: git config --system --add safe.directory '*'
      shell: bash
