#!/bin/sh
# One job whose tasks make a search together. Task N listens on its node's name, at port FIRST_PORT + N, and trusts
# whoever connects. If a task ends early, submit the job again: it resumes from the last complete level.
#SBATCH --job-name=tribunal
#SBATCH --ntasks={tasks}
#SBATCH --requeue
#SBATCH --output={logs}/slurm-%j.log
# shellcheck disable=SC1083,SC2016 # braces are placeholders, and each task expands its own variables
set -eu
export FIRST_PORT="${FIRST_PORT:-$((20000 + SLURM_JOB_ID % 40 * 256))}"
peers=$(srun sh -c 'echo "$SLURM_PROCID $SLURMD_NODENAME:$((FIRST_PORT + SLURM_PROCID))"' | sort -n | cut -d ' ' -f 2 | paste -s -d , -)
srun --kill-on-bad-exit sh -c 'exec "$@" "$SLURM_PROCID"' worker {program} campaign run-shard --peers "$peers" {directory}
