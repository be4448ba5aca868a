#!/bin/sh
# A job array: task N runs those of the shards N, N + {tasks}, … that have no result yet. To repeat lost tasks, use the
# sbatch command that `tribunal campaign status` prints: it lists tasks, which are not always the numbers of the shards.
#SBATCH --job-name=tribunal
#SBATCH --array=0-{last_task}
#SBATCH --output={logs}/slurm-%a.log
status=0
for shard in $(seq "$SLURM_ARRAY_TASK_ID" {tasks} {last}); do
    [ ! -e {directory}/shards/"$shard".json ] || continue
    {program} campaign run-shard {directory} "$shard" || status=$?
done
exit "$status"
