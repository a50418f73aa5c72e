# Three nodes of GFS, for Kubernetes 1.28 or later:
#   kubectl create secret generic gfs-peers --from-literal=token=$(openssl rand -hex 32)
#   kubectl apply -f deploy/kubernetes-gfs.yaml
# Clients reach it at gfs:9870. A node that has lost its volume joins again by itself.
# Create the users first: kubectl create secret generic gfs-users --from-file=users
# The file has lines NAME:GROUP,GROUP:TOKEN, and the members of supergroup are superusers.
apiVersion: v1
kind: Service
metadata:
  name: gfs
  labels: {app: gfs}
spec:
  selector: {app: gfs}
  ports:
    - {name: clients, port: 9870}
---
# It gives each pod a name, under which the nodes find each other before any is ready.
apiVersion: v1
kind: Service
metadata:
  name: gfs-nodes
  labels: {app: gfs}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: gfs}
  ports:
    - {name: clients, port: 9870}
    - {name: peers, port: 9871}
---
# Only one node may be away at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: gfs
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: gfs}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: gfs
spec:
  serviceName: gfs-nodes
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: gfs}
  template:
    metadata:
      labels: {app: gfs}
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
                  matchLabels: {app: gfs}
      containers:
        - name: gfs
          image: localhost/synod:local # From deploy/Containerfile. Replace it with the name in your registry.
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          command: [synod-gfs, serve]
          args:
            - --data=/data/node
            - --cluster=c0ffee
            - --node=$(INDEX)
            - --members=gfs-0.gfs-nodes:9870/gfs-0.gfs-nodes:9871,gfs-1.gfs-nodes:9870/gfs-1.gfs-nodes:9871,gfs-2.gfs-nodes:9870/gfs-2.gfs-nodes:9871
            - --rejoin=gfs-0.gfs-nodes:9871,gfs-1.gfs-nodes:9871,gfs-2.gfs-nodes:9871
            - --users-file=/etc/gfs/users
            - --admin=0.0.0.0:9872
            - --peer-token-file=/etc/peers/token
            - --json
          env:
            - name: INDEX
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
          ports:
            - {name: admin, containerPort: 9872}
            - {name: clients, containerPort: 9870}
            - {name: peers, containerPort: 9871}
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
            - {name: users, mountPath: /etc/gfs, readOnly: true}
            - {name: peers, mountPath: /etc/peers, readOnly: true}
      volumes:
        - name: users
          secret: {secretName: gfs-users, defaultMode: 0400}
        - name: peers
          secret: {secretName: gfs-peers, defaultMode: 0400}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 100Gi}
