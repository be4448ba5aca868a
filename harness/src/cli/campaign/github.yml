# Runs the shards ({shards}) in a matrix of parallel jobs ({jobs}). Commit the plan's directory, and set the repository
# variable TRIBUNAL_GIT_URL to the Git URL from which Tribunal is installed.
name: campaign
on: workflow_dispatch
env:
  CAMPAIGN: {campaign}
  TRIBUNAL_GIT_URL: ${{ vars.TRIBUNAL_GIT_URL }}
jobs:
  shards:
    runs-on: ubuntu-latest
    strategy:
      fail-fast: false
      matrix:
        job: [{numbers}]
    steps:
      - uses: actions/checkout@v6
      - run: cargo install --locked --git "${TRIBUNAL_GIT_URL:?set this repository variable}" tribunal
      - run: |
          for shard in $(seq ${{ matrix.job }} {jobs} {last}); do
            tribunal campaign run-shard "$CAMPAIGN" "$shard"
          done
      - uses: actions/upload-artifact@v7
        if: always()
        with: {name: 'shards-${{ matrix.job }}', path: '${{ env.CAMPAIGN }}/shards'}
  merge:
    needs: shards
    if: always()
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v6
      - run: cargo install --locked --git "${TRIBUNAL_GIT_URL:?set this repository variable}" tribunal
      - uses: actions/download-artifact@v8
        with: {pattern: 'shards-*', path: '${{ env.CAMPAIGN }}/shards', merge-multiple: true}
      - run: tribunal campaign merge "$CAMPAIGN"
