# Three tablet servers on the GFS of kubernetes-gfs.yaml and synod-etcd of kubernetes.yaml, for
# Kubernetes 1.28 or later:
#   kubectl create secret generic bigtable-tokens --from-file=token --from-file=gfs-token
#   kubectl create secret generic bigtable-peers --from-literal=token=$(openssl rand -hex 32)
#   kubectl apply -f deploy/kubernetes-bigtable.yaml
# Clients reach it at bigtable:8086, with the token. The user of gfs-token must own /bigtable.
apiVersion: v1
kind: Service
metadata:
  name: bigtable
  labels: {app: bigtable}
spec:
  selector: {app: bigtable}
  ports:
    - {name: clients, port: 8086}
---
# It gives each pod the name that the pod writes into its lock.
apiVersion: v1
kind: Service
metadata:
  name: bigtable-nodes
  labels: {app: bigtable}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: bigtable}
  ports:
    - {name: clients, port: 8086}
    - {name: peers, port: 8087}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: bigtable
spec:
  minAvailable: 1
  selector:
    matchLabels: {app: bigtable}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: bigtable
spec:
  serviceName: bigtable-nodes
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: bigtable}
  template:
    metadata:
      labels: {app: bigtable}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 10
      containers:
        - name: bigtable
          image: localhost/synod:local # From deploy/Containerfile. Replace it with the name in your registry.
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          command: [synod-bigtable, serve]
          args:
            - --data=/data/node
            - --cluster=b167ab1e
            - --node=$(INDEX)
            - --members=bigtable-0.bigtable-nodes:8086/bigtable-0.bigtable-nodes:8087,bigtable-1.bigtable-nodes:8086/bigtable-1.bigtable-nodes:8087,bigtable-2.bigtable-nodes:8086/bigtable-2.bigtable-nodes:8087
            - --gfs=gfs-0.gfs-nodes:9870,gfs-1.gfs-nodes:9870,gfs-2.gfs-nodes:9870
            - --gfs-token-file=/etc/bigtable/gfs-token
            # With the name of each node, a server moves on from a silent one within its lease.
            - --locks=synod-0.synod-nodes:2379,synod-1.synod-nodes:2379,synod-2.synod-nodes:2379
            - --locks-cert-file=/etc/tls/tls.crt
            - --locks-key-file=/etc/tls/tls.key
            - --locks-trusted-ca-file=/etc/tls/ca.crt
            - --token-file=/etc/bigtable/token
            - --memory-bytes=1073741824
            - --admin=0.0.0.0:8088
            - --peer-token-file=/etc/peers/token
            - --json
          env:
            - name: INDEX
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
          resources:
            requests: {memory: 2Gi}
          ports:
            - {name: admin, containerPort: 8088}
            - {name: clients, containerPort: 8086}
            - {name: peers, containerPort: 8087}
          startupProbe:
            httpGet: {path: /livez, port: admin}
            failureThreshold: 60
            periodSeconds: 1
          livenessProbe:
            httpGet: {path: /livez, port: admin}
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 2
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tokens, mountPath: /etc/bigtable, readOnly: true}
            - {name: peers, mountPath: /etc/peers, readOnly: true}
            - {name: tls, mountPath: /etc/tls, readOnly: true}
      volumes:
        - name: tokens
          secret: {secretName: bigtable-tokens, defaultMode: 0400}
        - name: peers
          secret: {secretName: bigtable-peers, defaultMode: 0400}
        - name: tls
          secret: {secretName: synod-client-tls, defaultMode: 0400}
  # A volume has no rows. It remembers the database, in case GFS and synod-etcd both lose theirs.
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 1Gi}
