# Three nodes of ZooKeeper, for Kubernetes 1.28 or later:
#   kubectl create secret generic zookeeper-peers --from-literal=token=$(openssl rand -hex 32)
#   kubectl create secret generic zookeeper-users --from-file=jaas.conf
#   kubectl apply -f deploy/kubernetes-zookeeper.yaml
# Clients reach it at zookeeper:2181. A node that has lost its volume joins again by itself.
# Clients log in through SASL, as the users in jaas.conf:
#   Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_NAME="PASSWORD"; };
apiVersion: v1
kind: Service
metadata:
  name: zookeeper
  labels: {app: zookeeper}
spec:
  selector: {app: zookeeper}
  ports:
    - {name: clients, port: 2181}
---
# It gives each pod a name, under which the nodes find each other before any is ready.
apiVersion: v1
kind: Service
metadata:
  name: zookeeper-nodes
  labels: {app: zookeeper}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: zookeeper}
  ports:
    - {name: clients, port: 2181}
    - {name: peers, port: 2182}
---
# Only one node may be away at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: zookeeper
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: zookeeper}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: zookeeper
spec:
  serviceName: zookeeper-nodes
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: zookeeper}
  template:
    metadata:
      labels: {app: zookeeper}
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
                  matchLabels: {app: zookeeper}
      containers:
        - name: zookeeper
          image: localhost/synod:local # From deploy/Containerfile. Replace it with the name in your registry.
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          command: [synod-zookeeper, serve]
          args:
            - --data=/data/node
            - --cluster=c0ffee
            - --node=$(INDEX)
            - --members=zookeeper-0.zookeeper-nodes:2181/zookeeper-0.zookeeper-nodes:2182,zookeeper-1.zookeeper-nodes:2181/zookeeper-1.zookeeper-nodes:2182,zookeeper-2.zookeeper-nodes:2181/zookeeper-2.zookeeper-nodes:2182
            - --rejoin=zookeeper-0.zookeeper-nodes:2182,zookeeper-1.zookeeper-nodes:2182,zookeeper-2.zookeeper-nodes:2182
            - --admin=0.0.0.0:2183
            - --peer-token-file=/etc/peers/token
            - --jaas-file=/etc/zookeeper/jaas.conf
            - --require-sasl
            - --json
          env:
            - name: INDEX
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
          ports:
            - {name: admin, containerPort: 2183}
            - {name: clients, containerPort: 2181}
            - {name: peers, containerPort: 2182}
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
            - {name: users, mountPath: /etc/zookeeper, readOnly: true}
      volumes:
        - name: peers
          secret: {secretName: zookeeper-peers, defaultMode: 0400}
        - name: users
          secret: {secretName: zookeeper-users, defaultMode: 0400}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 8Gi}
