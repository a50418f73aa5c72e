# Percolator's collection of old versions, and two workers for the index of duplicates, on the
# Bigtable of kubernetes-bigtable.yaml:
#   kubectl apply -f deploy/kubernetes-percolator.yaml
# They keep no state, and may be killed at any moment.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: percolator-collection
spec:
  replicas: 1
  selector:
    matchLabels: {app: percolator-collection}
  template:
    metadata:
      labels: {app: percolator-collection}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 1
      containers:
        - name: collect
          image: localhost/synod:local # From deploy/Containerfile. Replace it with the name in your registry.
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          command: [synod-percolator, collect, --repeat]
          args: ["--bigtable=bigtable:8086", --token-file=/etc/bigtable/token, "--admin=0.0.0.0:8385"]
          ports:
            - {name: admin, containerPort: 8385}
          livenessProbe:
            httpGet: {path: /livez, port: admin}
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
          volumeMounts:
            - {name: token, mountPath: /etc/bigtable, readOnly: true}
      volumes:
        - name: token
          secret: {secretName: bigtable-tokens, defaultMode: 0400, items: [{key: token, path: token}]}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: percolator-index
spec:
  replicas: 2
  selector:
    matchLabels: {app: percolator-index}
  template:
    metadata:
      labels: {app: percolator-index}
    spec:
      automountServiceAccountToken: false
      initContainers:
        - name: create
          image: localhost/synod:local # From deploy/Containerfile. Replace it with the name in your registry.
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          command: [synod-percolator, create, documents, duplicates]
          args: ["--bigtable=bigtable:8086", --token-file=/etc/bigtable/token]
          volumeMounts:
            - {name: token, mountPath: /etc/bigtable, readOnly: true}
      containers:
        - name: worker
          image: localhost/synod:local # From deploy/Containerfile. Replace it with the name in your registry.
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          command: [synod-percolator, worker, index, documents, contents, --duplicates=duplicates]
          args: ["--bigtable=bigtable:8086", --token-file=/etc/bigtable/token, "--admin=0.0.0.0:8385"]
          ports:
            - {name: admin, containerPort: 8385}
          livenessProbe:
            httpGet: {path: /livez, port: admin}
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
          volumeMounts:
            - {name: token, mountPath: /etc/bigtable, readOnly: true}
      volumes:
        - name: token
          secret: {secretName: bigtable-tokens, defaultMode: 0400, items: [{key: token, path: token}]}
