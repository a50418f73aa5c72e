# Three nodes of Spanner, for Kubernetes 1.28 or later. Clients reach it at spanner:5432, with a password:
#   IFS= read -rs word && printf '%s\n' "$word" | synod-spanner user postgres --users-file users
#   kubectl create secret generic spanner-users --from-file=users
#   kubectl create secret generic spanner-peers --from-literal=token=$(openssl rand -hex 32)
#   kubectl apply -f deploy/kubernetes-spanner.yaml
# A node that has lost its volume joins again by itself.
apiVersion: v1
kind: Service
metadata:
  name: spanner
  labels: {app: spanner}
spec:
  selector: {app: spanner}
  ports:
    - {name: clients, port: 5432}
---
# It gives each pod a name, under which the nodes find each other before any is ready.
apiVersion: v1
kind: Service
metadata:
  name: spanner-nodes
  labels: {app: spanner}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: spanner}
  ports:
    - {name: clients, port: 5432}
    - {name: peers, port: 5433}
---
# The peer port serves backups. Beside its token, only the nodes and the pod of
# kubernetes-spanner-backup.yaml may reach it.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: spanner
spec:
  podSelector:
    matchLabels: {app: spanner}
  ingress:
    - ports: [{port: 5432}, {port: 5434}]
    - ports: [{port: 5433}]
      from:
        - podSelector:
            matchLabels: {app: spanner}
        - podSelector:
            matchLabels: {app: spanner-backup}
---
# Only one node may be away at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: spanner
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: spanner}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: spanner
spec:
  serviceName: spanner-nodes
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: spanner}
  template:
    metadata:
      labels: {app: spanner}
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
                  matchLabels: {app: spanner}
      containers:
        - name: spanner
          image: localhost/synod:local # From deploy/Containerfile. Replace it with the name in your registry.
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          command: [synod-spanner, serve]
          args:
            - --data=/data/node
            - --cluster=c0ffee
            - --node=$(INDEX)
            - --members=spanner-0.spanner-nodes:5432/spanner-0.spanner-nodes:5433,spanner-1.spanner-nodes:5432/spanner-1.spanner-nodes:5433,spanner-2.spanner-nodes:5432/spanner-2.spanner-nodes:5433
            - --rejoin=spanner-0.spanner-nodes:5433,spanner-1.spanner-nodes:5433,spanner-2.spanner-nodes:5433
            - --users-file=/etc/spanner/users
            - --admin=0.0.0.0:5434
            - --peer-token-file=/etc/peers/token
            - --json
          env:
            - name: INDEX
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
          ports:
            - {name: admin, containerPort: 5434}
            - {name: clients, containerPort: 5432}
            - {name: peers, containerPort: 5433}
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
            - {name: users, mountPath: /etc/spanner, readOnly: true}
            - {name: peers, mountPath: /etc/peers, readOnly: true}
      volumes:
        - name: users
          secret: {secretName: spanner-users, defaultMode: 0400}
        - name: peers
          secret: {secretName: spanner-peers, defaultMode: 0400}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 32Gi}
