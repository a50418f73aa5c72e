# A continuous backup of the cluster in kubernetes-spanner.yaml. It keeps two weeks in a bucket of S3.
# Put your bucket in the place of s3://backups/spanner, here and below, and set the variables of AWS:
#   openssl rand -hex 32 >key      # keep a copy at another site
#   synod-spanner repository init s3://backups/spanner --encryption-key-file key
#   kubectl create secret generic spanner-backup-key --from-file=key
#   kubectl create secret generic spanner-backup-bucket --from-literal=AWS_REGION="$AWS_REGION" \
#     --from-literal=AWS_ACCESS_KEY_ID="$AWS_ACCESS_KEY_ID" --from-literal=AWS_SECRET_ACCESS_KEY="$AWS_SECRET_ACCESS_KEY"
#   kubectl apply -f deploy/kubernetes-spanner-backup.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: spanner-backup
spec:
  replicas: 1
  selector:
    matchLabels: {app: spanner-backup}
  template:
    metadata:
      # The nodes' network policy admits this label. Their Service and disruption budget do not select it.
      labels: {app: spanner-backup}
    spec:
      automountServiceAccountToken: false
      containers:
        - name: backup
          image: localhost/synod:local # From deploy/Containerfile. Replace it with the name in your registry.
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          command: [synod-spanner, backup]
          args:
            - --repository=s3://backups/spanner
            - --encryption-key-file=/etc/backup/key
            - --continuous
            - --keep=14d
            - --endpoints=spanner-0.spanner-nodes:5433,spanner-1.spanner-nodes:5433,spanner-2.spanner-nodes:5433
            - --peer-token-file=/etc/peers/token
            - --admin=0.0.0.0:5440
          envFrom:
            - secretRef: {name: spanner-backup-bucket}
          ports:
            - {name: admin, containerPort: 5440}
          readinessProbe:
            httpGet: {path: /health, port: admin}
          volumeMounts:
            - {name: key, mountPath: /etc/backup, readOnly: true}
            - {name: peers, mountPath: /etc/peers, readOnly: true}
            - {name: scratch, mountPath: /tmp}
      volumes:
        - name: key
          secret: {secretName: spanner-backup-key, defaultMode: 0400}
        - name: peers
          secret: {secretName: spanner-peers, defaultMode: 0400}
        # It needs room for four backups.
        - name: scratch
          emptyDir: {}
