# A campaign of simulations on eight machines. Each pod makes its share of the runs and prints a
# report. One more command joins the reports:
#
#   kubectl apply -f deploy/campaign.yaml
#   kubectl get pods --selector job-name=synod-campaign    # until none is running
#   kubectl logs --selector job-name=synod-campaign --tail=-1 --max-log-requests 8 \
#     | synod sim --merge -
apiVersion: batch/v1
kind: Job
metadata:
  name: synod-campaign
spec:
  completionMode: Indexed
  completions: 8
  parallelism: 8
  # A run that fails is a result, not a reason to repeat the same runs.
  backoffLimitPerIndex: 0
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: synod
          image: localhost/synod:local # From deploy/Containerfile. Replace it with the name in your registry.
          args: [sim, store, --runs, "1000000", --shard, auto, --keep-going, --json]
          env:
            # Kubernetes tells a pod its index, but not the number of pods. It equals completions.
            - {name: JOB_COMPLETIONS, value: "8"}
          resources:
            requests: {cpu: "4", memory: 1Gi}
