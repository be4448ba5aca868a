name: nightly
on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  nightly:
    strategy:
      fail-fast: false
      matrix:
        group: [protocols, audits, defaults, tests, packages, arm64]
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    # The audits expect Debian 12's versions of the servers, and need root, namespaces and FUSE.
    container:
      image: rust:1-bookworm
      options: --privileged
    steps:
      - uses: actions/checkout@v6
      - run: git config --global --add safe.directory '*'
      - run: rustup component add clippy
      - uses: Swatinem/rust-cache@v2
        with: {key: '${{ matrix.group }}'}
      # The cache keeps these folders without their files.
      - run: rm -rf target/axe target/linters target/tools
      - uses: mamba-org/setup-micromamba@v2
        if: matrix.group == 'audits'
      - run: ci/nightly.sh ${{ matrix.group }}
      # GitHub refuses to upload some names that the files of nodes may have, such as those with a colon.
      - run: tar czf nightly.tar.gz target/nightly
        if: failure()
      - uses: actions/upload-artifact@v7
        if: failure()
        with: {name: '${{ matrix.group }}', path: nightly.tar.gz}
