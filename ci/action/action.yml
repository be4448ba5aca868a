# A step for GitHub workflows:
#   - uses: OWNER/tribunal/ci/action@v0.1.0
#     with: {command: "audit maelstrom --workload lin-kv --seeds 0..100 -- ./node"}
name: Tribunal
description: Tests whether a distributed system keeps its promises
inputs:
  command:
    description: What comes after `tribunal`, as in a shell
    required: true
  version:
    description: The release to use, such as v0.1.0; by default, the version in this action's checkout
  repository:
    description: The repository with the releases; set it if this action is nested in another
    default: ${{ github.action_repository }}
runs:
  using: composite
  steps:
    - shell: bash
      env:
        VERSION: ${{ inputs.version }}
        RELEASES: https://github.com/${{ inputs.repository }}/releases/download
      run: '"$GITHUB_ACTION_PATH/install.sh" "$RUNNER_TEMP/tribunal" >>"$GITHUB_PATH"'
    # Virtual time needs user namespaces, which Ubuntu restricts. A runner of your own keeps its settings.
    - if: runner.os == 'Linux' && runner.environment == 'github-hosted'
      shell: bash
      run: |
        if command -v sudo >/dev/null; then
          sudo sysctl --ignore kernel.apparmor_restrict_unprivileged_userns=0
        fi
    - shell: bash
      env:
        COMMAND: ${{ inputs.command }}
      run: eval "tribunal $COMMAND"
    - if: always()
      id: artifact
      shell: bash
      env:
        NAME: tribunal-${{ github.job }}-${{ strategy.job-index }}
      run: echo "name=$("$GITHUB_ACTION_PATH/artifact.sh" "$NAME")" >>"$GITHUB_OUTPUT"
    # GitHub refuses to upload some names that the files of nodes may have, such as those with a colon.
    - if: always()
      shell: bash
      run: |
        rm -f "$RUNNER_TEMP/tribunal.tar.gz"
        if [ -d target/tribunal ]; then
          tar czf "$RUNNER_TEMP/tribunal.tar.gz" target/tribunal
        fi
    - if: always()
      uses: actions/upload-artifact@v7
      with:
        name: ${{ steps.artifact.outputs.name }}
        path: ${{ runner.temp }}/tribunal.tar.gz
        if-no-files-found: ignore
