name: ci
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        job: [lints, scripts, tests]
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v6
      # Virtual time needs user namespaces, which Ubuntu restricts.
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - uses: Swatinem/rust-cache@v2
        with: {key: '${{ matrix.job }}'}
      # The cache keeps these folders without their files.
      - run: rm -rf target/axe target/linters target/tools
      - run: .ci/run ${{ matrix.job }}
  arm64:
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v6
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - uses: Swatinem/rust-cache@v2
      - run: cargo clippy --package tribunal-virtual-time --all-targets --locked -- -D warnings
      # These tests include the conformance suite.
      - run: cargo test --package tribunal-virtual-time --locked
      - run: cargo build --locked
      - run: ci/tests/replays.sh target/debug/tribunal c python
