#!/bin/sh
# A job array: task N runs shard N, N + {tasks}, and so on. `tribunal campaign status` lists missing shards.
# To repeat lost tasks:
# sbatch --array=NUMBERS {directory}/slurm.sh
#SBATCH --job-name=tribunal
#SBATCH --array=0-{last_task}
#SBATCH --output={logs}/slurm-%a.log
status=0
for shard in $(seq "$SLURM_ARRAY_TASK_ID" {tasks} {last}); do
    {program} campaign run-shard {directory} "$shard" || status=$?
done
exit "$status"
