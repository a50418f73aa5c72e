# Three nodes of Kerberos, for Kubernetes 1.28 or later:
#   kubectl create secret generic kerberos-master-key --from-file=master.key
#   kubectl create secret generic kerberos-peers --from-literal=token=$(openssl rand -hex 32)
#   kubectl apply -f deploy/kubernetes-kerberos.yaml
# Clients reach it at kerberos:8800.
apiVersion: v1
kind: Service
metadata:
  name: kerberos
  labels: {app: kerberos}
spec:
  selector: {app: kerberos}
  ports:
    - {name: clients, port: 8800}
    - {name: datagrams, port: 8800, protocol: UDP}
---
# It gives each pod a name, under which the nodes find each other before any is ready.
apiVersion: v1
kind: Service
metadata:
  name: kerberos-nodes
  labels: {app: kerberos}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: kerberos}
  ports:
    - {name: clients, port: 8800}
    - {name: peers, port: 8801}
---
# Only one node may be away at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kerberos
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: kerberos}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kerberos
spec:
  serviceName: kerberos-nodes
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: kerberos}
  template:
    metadata:
      labels: {app: kerberos}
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
                  matchLabels: {app: kerberos}
      containers:
        - name: kerberos
          image: localhost/synod:local # From deploy/Containerfile. Replace it with the name in your registry.
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          command: [synod-kerberos, serve]
          args:
            - --data=/data/node
            - --cluster=c0ffee
            - --node=$(INDEX)
            - --members=kerberos-0.kerberos-nodes:8800/kerberos-0.kerberos-nodes:8801,kerberos-1.kerberos-nodes:8800/kerberos-1.kerberos-nodes:8801,kerberos-2.kerberos-nodes:8800/kerberos-2.kerberos-nodes:8801
            - --rejoin=kerberos-0.kerberos-nodes:8801,kerberos-1.kerberos-nodes:8801,kerberos-2.kerberos-nodes:8801
            - --master-key-file=/etc/kerberos/master.key
            - --realm=EXAMPLE.ORG
            - --admin=0.0.0.0:8802
            - --peer-token-file=/etc/peers/token
            - --json
          env:
            - name: INDEX
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
          ports:
            - {name: admin, containerPort: 8802}
            - {name: clients, containerPort: 8800}
            - {name: datagrams, containerPort: 8800, protocol: UDP}
            - {name: peers, containerPort: 8801}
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
            - {name: master-key, mountPath: /etc/kerberos, readOnly: true}
            - {name: peers, mountPath: /etc/peers, readOnly: true}
      volumes:
        - name: master-key
          secret: {secretName: kerberos-master-key, defaultMode: 0400}
        - name: peers
          secret: {secretName: kerberos-peers, defaultMode: 0400}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
