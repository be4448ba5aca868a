# An indexed job with one completion per shard. The volume claim `tribunal` must be ReadWriteMany, and hold the plan's
# directory. The image must contain the `tribunal` binary.
apiVersion: batch/v1
kind: Job
metadata:
  name: {name}
spec:
  completionMode: Indexed
  completions: {shards}
  parallelism: 50
  backoffLimitPerIndex: 2
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: shard
          image: tribunal:{version}
          command: [sh, -c, 'exec tribunal campaign run-shard /campaign "$JOB_COMPLETION_INDEX"']
          volumeMounts:
            - {name: campaign, mountPath: /campaign}
      volumes:
        - name: campaign
          persistentVolumeClaim: {claimName: tribunal}
