# Set the repository variable TRIBUNAL_WHEEL to the URL of Tribunal's wheel. git+URL works too, and builds it from source.
name: tribunal
on: [push, pull_request]
permissions:
  contents: read
jobs:
  audit:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v6
@SETUP@      - uses: actions/setup-python@v6
        with: {python-version: '3.x'}
      - run: pip install "${TRIBUNAL_WHEEL:?set this repository variable}"
        env:
          TRIBUNAL_WHEEL: ${{ vars.TRIBUNAL_WHEEL }}
      # Virtual time needs user namespaces, which Ubuntu restricts.
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: @BUILD@tribunal audit subject.toml --virtual-time --runs 200
      # GitHub refuses to upload some names that the files of nodes may have, such as those with a colon.
      - run: tar czf tribunal.tar.gz target/tribunal
        if: failure()
      - uses: actions/upload-artifact@v7
        if: failure()
        with: {name: tribunal, path: tribunal.tar.gz}
