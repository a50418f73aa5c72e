# Three collectors of traces. Pods send to http://tracing:4317 or http://tracing:4318, with the
# variable OTEL_EXPORTER_OTLP_HEADERS=authorization=Bearer%20TOKEN.
#   kubectl create secret generic tracing-token --from-literal=token=$(openssl rand -hex 32)
#   kubectl apply -f deploy/kubernetes-tracing.yaml
#   kubectl port-forward service/tracing 4318     # the page; the token is the password
apiVersion: v1
kind: Service
metadata:
  name: tracing
spec:
  selector: {app: tracing}
  ports:
    - {name: grpc, port: 4317}
    - {name: http, port: 4318}
    - {name: zipkin, port: 9411}
    - {name: jaeger-query, port: 16686}
---
apiVersion: v1
kind: Service
metadata:
  name: tracing-peers
spec:
  clusterIP: None
  # A collector with a full disk is not ready, but its spans can be read.
  publishNotReadyAddresses: true
  selector: {app: tracing}
  ports:
    - {name: http, port: 4318}
---
# A change of this list needs no restart.
apiVersion: v1
kind: ConfigMap
metadata:
  name: tracing-peers
data:
  peers: |
    tracing-0.tracing-peers:4318
    tracing-1.tracing-peers:4318
    tracing-2.tracing-peers:4318
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: tracing
spec:
  serviceName: tracing-peers
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: tracing}
  template:
    metadata:
      labels: {app: tracing}
    spec:
      automountServiceAccountToken: false
      containers:
        - name: collector
          image: localhost/synod:local # From deploy/Containerfile. Replace it with the name in your registry.
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          command: [synod-tracing, serve]
          args:
            - --data=/data/spans
            - --listen=0.0.0.0:4317,0.0.0.0:4318
            - --peers-file=/etc/peers/peers
            - --token-file=/etc/token/token
            - --max-disk-mib=9216
          startupProbe:
            httpGet: {path: /livez, port: 4318}
            failureThreshold: 60
          livenessProbe:
            httpGet: {path: /livez, port: 4318}
          readinessProbe:
            httpGet: {path: /readyz, port: 4318}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: peers, mountPath: /etc/peers, readOnly: true}
            - {name: token, mountPath: /etc/token, readOnly: true}
      volumes:
        - name: peers
          configMap: {name: tracing-peers}
        - name: token
          secret: {secretName: tracing-token, defaultMode: 0400}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
