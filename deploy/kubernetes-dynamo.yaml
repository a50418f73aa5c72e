# Three nodes of Dynamo, for Kubernetes 1.28 or later:
#   kubectl create secret generic dynamo-peers --from-literal=token=$(openssl rand -hex 32)
#   kubectl create secret generic dynamo-password --from-file=password
#   kubectl apply -f deploy/kubernetes-dynamo.yaml
# Clients reach it at dynamo:6379. A node that has lost its volume joins again as a new member.
# For a cache that stays writable during a partition, or to upgrade a cluster that is leaderless,
# replace the argument --rejoin by --leaderless.
apiVersion: v1
kind: Service
metadata:
  name: dynamo
  labels: {app: dynamo}
spec:
  selector: {app: dynamo}
  ports:
    - {name: clients, port: 6379}
---
# It gives each pod a name, under which the nodes find each other before any is ready.
apiVersion: v1
kind: Service
metadata:
  name: dynamo-nodes
  labels: {app: dynamo}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: dynamo}
  ports:
    - {name: clients, port: 6379}
    - {name: peers, port: 6380}
---
# Only one node may be away at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: dynamo
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: dynamo}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: dynamo
spec:
  serviceName: dynamo-nodes
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: dynamo}
  template:
    metadata:
      labels: {app: dynamo}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 10
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: dynamo}
      containers:
        - name: dynamo
          image: localhost/synod:local # From deploy/Containerfile. Replace it with the name in your registry.
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          command: [synod-dynamo, serve]
          args:
            - --data=/data/node
            - --cluster=c0ffee
            - --node=$(INDEX)
            - --members=dynamo-0.dynamo-nodes:6379/dynamo-0.dynamo-nodes:6380,dynamo-1.dynamo-nodes:6379/dynamo-1.dynamo-nodes:6380,dynamo-2.dynamo-nodes:6379/dynamo-2.dynamo-nodes:6380
            - --rejoin=dynamo-0.dynamo-nodes:6380,dynamo-1.dynamo-nodes:6380,dynamo-2.dynamo-nodes:6380
            - --admin=0.0.0.0:6381
            - --peer-token-file=/etc/peers/token
            - --requirepass-file=/etc/dynamo/password
            - --json
          env:
            - name: INDEX
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
          ports:
            - {name: admin, containerPort: 6381}
            - {name: clients, containerPort: 6379}
            - {name: peers, containerPort: 6380}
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
            - {name: peers, mountPath: /etc/peers, readOnly: true}
            - {name: password, mountPath: /etc/dynamo, readOnly: true}
      volumes:
        - name: peers
          secret: {secretName: dynamo-peers, defaultMode: 0400}
        - name: password
          secret: {secretName: dynamo-password, defaultMode: 0400}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 8Gi}
