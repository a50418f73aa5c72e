# Three nodes of MapReduce on the GFS of kubernetes-gfs.yaml, for Kubernetes 1.28 or later:
#   kubectl create secret generic mapreduce-tokens --from-file=token --from-file=gfs-token
#   kubectl create secret generic mapreduce-peers --from-literal=token=$(openssl rand -hex 32)
#   kubectl apply -f deploy/kubernetes-mapreduce.yaml
# Clients reach it at mapreduce:8088. The image must have the interpreters that jobs use.
apiVersion: v1
kind: Service
metadata:
  name: mapreduce
  labels: {app: mapreduce}
spec:
  selector: {app: mapreduce}
  ports:
    - {name: clients, port: 8088}
---
# It gives each pod a name, under which the nodes find each other before any is ready.
apiVersion: v1
kind: Service
metadata:
  name: mapreduce-nodes
  labels: {app: mapreduce}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: mapreduce}
  ports:
    - {name: clients, port: 8088}
    - {name: peers, port: 8089}
---
# Only one node may be away at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: mapreduce
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: mapreduce}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: mapreduce
spec:
  serviceName: mapreduce-nodes
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: mapreduce}
  template:
    metadata:
      labels: {app: mapreduce}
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
                  matchLabels: {app: mapreduce}
      containers:
        - name: mapreduce
          image: localhost/synod:local # From deploy/Containerfile. Replace it with the name in your registry.
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          command: [synod-mapreduce, serve]
          args:
            - --data=/data/node
            - --cluster=c0ffee
            - --node=$(INDEX)
            - --members=mapreduce-0.mapreduce-nodes:8088/mapreduce-0.mapreduce-nodes:8089,mapreduce-1.mapreduce-nodes:8088/mapreduce-1.mapreduce-nodes:8089,mapreduce-2.mapreduce-nodes:8088/mapreduce-2.mapreduce-nodes:8089
            - --rejoin=mapreduce-0.mapreduce-nodes:8089,mapreduce-1.mapreduce-nodes:8089,mapreduce-2.mapreduce-nodes:8089
            - --token-file=/etc/mapreduce/token
            - --gfs=gfs:9870
            - --gfs-token-file=/etc/mapreduce/gfs-token
            - --admin=0.0.0.0:8090
            - --peer-token-file=/etc/peers/token
            - --json
          env:
            - name: INDEX
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
          ports:
            - {name: admin, containerPort: 8090}
            - {name: clients, containerPort: 8088}
            - {name: peers, containerPort: 8089}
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
            - {name: tokens, mountPath: /etc/mapreduce, readOnly: true}
            - {name: peers, mountPath: /etc/peers, readOnly: true}
      volumes:
        - name: tokens
          secret: {secretName: mapreduce-tokens, defaultMode: 0400}
        - name: peers
          secret: {secretName: mapreduce-peers, defaultMode: 0400}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 100Gi}
