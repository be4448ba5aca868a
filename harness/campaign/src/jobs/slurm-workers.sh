#!/bin/sh
# One job whose tasks make a search together. Task N listens on its node's address, at port FIRST_PORT + N, and trusts
# whoever connects. If a task ends early, submit the job again: it resumes from the last complete level.
#SBATCH --job-name=tribunal
#SBATCH --ntasks={tasks}
# A worker may use 8 GiB, unless the plan sets --max-memory. `sbatch --mem-per-cpu` overrides this line.
#SBATCH --mem-per-cpu=11G
#SBATCH --requeue
#SBATCH --output={logs}/slurm-%j.log
# shellcheck disable=SC1083,SC2016 # braces are placeholders, and each task expands its own variables
set -eu
export FIRST_PORT="${FIRST_PORT:-$((20000 + SLURM_JOB_ID % 40 * 256))}"
peers=$(srun sh -c '
address=$(scontrol show node "$SLURMD_NODENAME" 2>/dev/null | sed -n "s/.*NodeAddr=\([^ ]*\).*/\1/p")
echo "$SLURM_PROCID ${address:-$SLURMD_NODENAME}:$((FIRST_PORT + SLURM_PROCID))"' | sort -n | cut -d ' ' -f 2 | paste -s -d , -)
srun --kill-on-bad-exit sh -c 'exec "$@" "$SLURM_PROCID"' worker {program} campaign run-shard --peers "$peers" {directory}
