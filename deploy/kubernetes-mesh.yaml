# Three agents of the mesh on synod-etcd of kubernetes.yaml:
#   kubectl create secret generic mesh --from-file=key --from-file=token
#   kubectl apply -f deploy/kubernetes-mesh.yaml
# Any agent answers queries, at mesh:8500 and mesh:8503. An instance registers with one agent, such
# as mesh-0.mesh:8500, gives its own address, and sends its reports to the same one.
apiVersion: v1
kind: Service
metadata:
  name: mesh
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: mesh}
  ports:
    - {name: http, port: 8500}
    - {name: dns, port: 8503, protocol: UDP}
    - {name: dns-tcp, port: 8503}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: mesh
spec:
  replicas: 3
  serviceName: mesh
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: mesh}
  template:
    metadata:
      labels: {app: mesh}
    spec:
      automountServiceAccountToken: false
      containers:
        - name: agent
          image: localhost/synod:local # From deploy/Containerfile. Replace it with the name in your registry.
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          command: [synod-mesh, serve]
          args:
            - --name=$(POD)
            - --listen=0.0.0.0:8500/$(IP):8501
            - --admin=0.0.0.0:8502
            - --join=mesh-0.mesh:8501,mesh-1.mesh:8501,mesh-2.mesh:8501
            - --store=synod:2379
            - --gossip-key-file=/etc/mesh/key
            - --store-cert-file=/etc/tls/tls.crt
            - --store-key-file=/etc/tls/tls.key
            - --store-trusted-ca-file=/etc/tls/ca.crt
            - --token-file=/etc/mesh/token
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
          livenessProbe:
            httpGet: {path: /livez, port: 8502}
          readinessProbe:
            httpGet: {path: /readyz, port: 8502}
          volumeMounts:
            - {name: secrets, mountPath: /etc/mesh, readOnly: true}
            - {name: tls, mountPath: /etc/tls, readOnly: true}
      volumes:
        - name: secrets
          secret: {secretName: mesh, defaultMode: 0400}
        - name: tls
          secret: {secretName: synod-client-tls, defaultMode: 0400}
