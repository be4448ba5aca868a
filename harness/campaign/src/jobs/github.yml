# Runs the shards ({shards}) in a matrix of parallel jobs ({jobs}). Commit the plan's directory, copy this file to
# .github/workflows/, and set one of two repository variables: TRIBUNAL_WHEEL to the URL of the wheel of Tribunal
# {version}, or TRIBUNAL_GIT_URL to the Git URL from which that version is built.
name: campaign
on: workflow_dispatch
env:
  CAMPAIGN: {campaign}
  TRIBUNAL_GIT_URL: ${{ vars.TRIBUNAL_GIT_URL }}
  TRIBUNAL_WHEEL: ${{ vars.TRIBUNAL_WHEEL }}
jobs:
  shards:
    runs-on: ubuntu-latest
    strategy:
      fail-fast: false
      matrix:
        job: [{numbers}]
    steps:
      - uses: actions/checkout@v6
      - run: |
          if [ -n "$TRIBUNAL_WHEEL" ]; then
            pipx install "$TRIBUNAL_WHEEL"
          else
            cargo install --locked --git "${TRIBUNAL_GIT_URL:?set this repository variable or TRIBUNAL_WHEEL}" tribunal
          fi
      # Audits in virtual time need user namespaces, which Ubuntu restricts.
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: |
          for shard in $(seq ${{ matrix.job }} {jobs} {last}); do
            tribunal campaign run-shard "$CAMPAIGN" "$shard"
          done
      # GitHub refuses to upload some names that the files of nodes may have, such as those with a colon.
      - run: tar czf shards-${{ matrix.job }}.tar.gz -C "$CAMPAIGN" shards
        if: always()
      - uses: actions/upload-artifact@v7
        if: always()
        with: {name: 'shards-${{ matrix.job }}', path: 'shards-${{ matrix.job }}.tar.gz'}
  merge:
    needs: shards
    if: always()
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v6
      - run: |
          if [ -n "$TRIBUNAL_WHEEL" ]; then
            pipx install "$TRIBUNAL_WHEEL"
          else
            cargo install --locked --git "${TRIBUNAL_GIT_URL:?set this repository variable or TRIBUNAL_WHEEL}" tribunal
          fi
      - uses: actions/download-artifact@v8
        with: {pattern: 'shards-*', path: '${{ runner.temp }}/shards', merge-multiple: true}
      - run: |
          mkdir -p "$RUNNER_TEMP/shards"
          find "$RUNNER_TEMP/shards" -name '*.tar.gz' -exec tar xzf {} -C "$CAMPAIGN" \;
      - run: tribunal campaign merge "$CAMPAIGN"
