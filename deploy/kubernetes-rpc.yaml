# Three nodes of RPC's binder, for Kubernetes 1.28 or later:
#   kubectl create secret generic rpc-peers --from-literal=token=$(openssl rand -hex 32)
#   kubectl apply -f deploy/kubernetes-rpc.yaml
# Only loopback may register, so add each server as a container of these pods. Clients ask rpc:7111.
# A registration belongs to its pod's address: remove it before the pod stops.
apiVersion: v1
kind: Service
metadata:
  name: rpc
  labels: {app: rpc}
spec:
  selector: {app: rpc}
  ports:
    - {name: clients, port: 7111}
    - {name: datagrams, port: 7111, protocol: UDP}
---
# It gives each pod a name, under which the nodes find each other before any is ready.
apiVersion: v1
kind: Service
metadata:
  name: rpc-nodes
  labels: {app: rpc}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: rpc}
  ports:
    - {name: clients, port: 7111}
    - {name: peers, port: 7112}
---
# Only one node may be away at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: rpc
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: rpc}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rpc
spec:
  serviceName: rpc-nodes
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: rpc}
  template:
    metadata:
      labels: {app: rpc}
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
                  matchLabels: {app: rpc}
      containers:
        - name: rpc
          image: localhost/synod:local # From deploy/Containerfile. Replace it with the name in your registry.
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          command: [synod-rpc, serve]
          args:
            - --data=/data/node
            - --cluster=c0ffee
            - --node=$(INDEX)
            - --members=rpc-0.rpc-nodes:7111/rpc-0.rpc-nodes:7112,rpc-1.rpc-nodes:7111/rpc-1.rpc-nodes:7112,rpc-2.rpc-nodes:7111/rpc-2.rpc-nodes:7112
            - --rejoin=rpc-0.rpc-nodes:7112,rpc-1.rpc-nodes:7112,rpc-2.rpc-nodes:7112
            - --admin=0.0.0.0:7113
            - --peer-token-file=/etc/peers/token
            - --json
          env:
            - name: INDEX
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
          ports:
            - {name: admin, containerPort: 7113}
            - {name: clients, containerPort: 7111}
            - {name: peers, containerPort: 7112}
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
      volumes:
        - name: peers
          secret: {secretName: rpc-peers, defaultMode: 0400}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 1Gi}
