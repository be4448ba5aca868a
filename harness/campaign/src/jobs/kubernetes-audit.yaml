# An indexed job with one completion per shard. The volume claim `tribunal` must be ReadWriteMany, and hold the folder in
# which the plan was made, with the subject and the plan's directory. The image must contain `tribunal` and your server.
# With `hostUsers: false`, the volume must support ID-mapped mounts, which NFS does not. For NFS, remove that line and
# `procMount`, and add `privileged: true`.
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
      hostUsers: false
      containers:
        - name: shard
          image: tribunal:{version}
          command: [sh, -c, 'exec tribunal campaign run-shard "$0" "$JOB_COMPLETION_INDEX"', {directory}]
          workingDir: /project
          resources:
            requests: {cpu: "1", memory: 2Gi}
          # Virtual time needs namespaces. docs/installation.md has a narrower seccomp profile.
          securityContext:
            procMount: Unmasked
            seccompProfile: {type: Unconfined}
            appArmorProfile: {type: Unconfined}
          volumeMounts:
            - {name: campaign, mountPath: /project}
      volumes:
        - name: campaign
          persistentVolumeClaim: {claimName: tribunal}
