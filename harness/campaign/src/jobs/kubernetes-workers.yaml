# An indexed job whose pods make a search together, so all {shards} must fit in the cluster at once. The volume claim
# `tribunal` must be ReadWriteMany and hold the plan's directory, and the image must contain the `tribunal` binary. If
# a pod ends early, all restart, and resume from the last complete level.
apiVersion: batch/v1
kind: Job
metadata:
  name: {name}
spec:
  completionMode: Indexed
  completions: {shards}
  parallelism: {shards}
  backoffLimit: {restarts}
  template:
    metadata:
      labels: {campaign: {name}}
    spec:
      subdomain: {name}
      restartPolicy: OnFailure
      containers:
        - name: worker
          image: tribunal:{version}
          command:
            - sh
            - -c
            - |
              for index in $(seq 0 {last}); do peers="${peers:+$peers,}{name}-$index.{name}:7400"; done
              exec tribunal campaign run-shard /campaign "$JOB_COMPLETION_INDEX" --peers "$peers"
          resources:
            # A worker uses at most 8 GiB, or 75% of its limit, unless the plan sets --max-memory.
            requests: {cpu: "1", memory: 11Gi}
          volumeMounts:
            - {name: campaign, mountPath: /campaign}
      volumes:
        - name: campaign
          persistentVolumeClaim: {claimName: tribunal}
---
# Gives each pod a name in DNS.
apiVersion: v1
kind: Service
metadata:
  name: {name}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {campaign: {name}}
---
# Workers trust whoever connects, so only they may.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {name}
spec:
  podSelector:
    matchLabels: {campaign: {name}}
  ingress:
    - from:
        - podSelector:
            matchLabels: {campaign: {name}}
