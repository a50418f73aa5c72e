# A cluster of three nodes:
#   kubectl create secret generic synod-peers --from-literal=token=$(openssl rand -hex 32)
#   sh deploy/store-certificates.sh
#   kubectl create secret generic synod-tls --from-file=synod-tls
#   kubectl create secret generic synod-client-tls --from-file=synod-client-tls
#   kubectl apply -f deploy/kubernetes.yaml
# Clients reach it at https://synod:2379, with the certificate in synod-client-tls.
# A node that has lost its volume joins again by itself: see
# "Replace a node that has lost its data" in docs/systems/etcd/operations.md.
apiVersion: v1
kind: Service
metadata:
  name: synod
  labels: {app: synod}
spec:
  selector: {app: synod}
  ports:
    - {name: clients, port: 2379}
---
# It gives each pod a name, under which the nodes find each other before any is ready.
apiVersion: v1
kind: Service
metadata:
  name: synod-nodes
  labels: {app: synod}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: synod}
  ports:
    - {name: clients, port: 2379}
    - {name: peers, port: 2380}
---
# Only one node may be away at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: synod
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: synod}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: synod
spec:
  serviceName: synod-nodes
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: synod}
  template:
    metadata:
      labels: {app: synod}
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
                  matchLabels: {app: synod}
      containers:
        - name: synod
          image: localhost/synod:local # From deploy/Containerfile. Replace it with the name in your registry.
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          args:
            - serve
            - --data-dir=/data
            - --name=$(POD)
            - --initial-cluster=synod-0=http://synod-0.synod-nodes:2380,synod-1=http://synod-1.synod-nodes:2380,synod-2=http://synod-2.synod-nodes:2380
            - --advertise-client-urls=https://$(POD).synod-nodes:2379
            - --initial-advertise-peer-urls=http://$(POD).synod-nodes:2380
            - --rejoin=https://synod:2379
            - --auto-compaction-retention=1h
            - --peer-token-file=/etc/peers/token
            - --cert-file=/etc/tls/tls.crt
            - --key-file=/etc/tls/tls.key
            - --trusted-ca-file=/etc/tls/ca.crt
            - --client-cert-auth
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --json
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
          ports:
            - {name: clients, containerPort: 2379}
            - {name: metrics, containerPort: 2381}
            - {name: peers, containerPort: 2380}
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            failureThreshold: 60
            periodSeconds: 1
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: peers, mountPath: /etc/peers, readOnly: true}
            - {name: tls, mountPath: /etc/tls, readOnly: true}
      volumes:
        - name: peers
          secret: {secretName: synod-peers, defaultMode: 0400}
        - name: tls
          secret: {secretName: synod-tls, defaultMode: 0400}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 8Gi}
