# Three servers of Coda on the GFS of kubernetes-gfs.yaml, for Kubernetes 1.28 or later:
#   kubectl create secret generic coda-tokens --from-file=token --from-file=gfs-token
#   kubectl create secret generic coda-peers --from-literal=token=$(openssl rand -hex 32)
#   kubectl apply -f deploy/kubernetes-coda.yaml
# Clients reach it at coda:2432.
apiVersion: v1
kind: Service
metadata:
  name: coda
  labels: {app: coda}
spec:
  selector: {app: coda}
  ports:
    - {name: clients, port: 2432}
---
# It gives each pod a name, under which the nodes find each other before any is ready.
apiVersion: v1
kind: Service
metadata:
  name: coda-nodes
  labels: {app: coda}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: coda}
  ports:
    - {name: clients, port: 2432}
    - {name: peers, port: 2433}
---
# Only one node may be away at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: coda
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: coda}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: coda
spec:
  serviceName: coda-nodes
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: coda}
  template:
    metadata:
      labels: {app: coda}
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
                  matchLabels: {app: coda}
      containers:
        - name: coda
          image: localhost/synod:local # From deploy/Containerfile. Replace it with the name in your registry.
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          command: [synod-coda, serve]
          args:
            - --data=/data/node
            - --cluster=c0ffee
            - --node=$(INDEX)
            - --members=coda-0.coda-nodes:2432/coda-0.coda-nodes:2433,coda-1.coda-nodes:2432/coda-1.coda-nodes:2433,coda-2.coda-nodes:2432/coda-2.coda-nodes:2433
            - --rejoin=coda-0.coda-nodes:2433,coda-1.coda-nodes:2433,coda-2.coda-nodes:2433
            - --token-file=/etc/coda/token
            - --gfs=gfs:9870
            - --gfs-token-file=/etc/coda/gfs-token
            - --admin=0.0.0.0:2434
            - --peer-token-file=/etc/peers/token
            - --json
          env:
            - name: INDEX
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
          ports:
            - {name: admin, containerPort: 2434}
            - {name: clients, containerPort: 2432}
            - {name: peers, containerPort: 2433}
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
            - {name: tokens, mountPath: /etc/coda, readOnly: true}
            - {name: peers, mountPath: /etc/peers, readOnly: true}
      volumes:
        - name: tokens
          secret: {secretName: coda-tokens, defaultMode: 0400}
        - name: peers
          secret: {secretName: coda-peers, defaultMode: 0400}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
