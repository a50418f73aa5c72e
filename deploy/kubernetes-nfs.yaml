# Two gateways of NFS on the GFS of kubernetes-gfs.yaml. The token is that of a superuser there:
#   kubectl create secret generic nfs-token --from-file=token
#   kubectl apply -f deploy/kubernetes-nfs.yaml
# Clients mount the address of the service nfs, by version 4.1.
# Create /shared in GFS first, and put the network of your nodes into the export.
apiVersion: v1
kind: Service
metadata:
  name: nfs
  labels: {app: nfs}
spec:
  selector: {app: nfs}
  ports:
    - {name: clients, port: 2049}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: nfs
spec:
  replicas: 2
  selector:
    matchLabels: {app: nfs}
  template:
    metadata:
      labels: {app: nfs}
    spec:
      automountServiceAccountToken: false
      containers:
        - name: nfs
          image: localhost/synod:local # From deploy/Containerfile. Replace it with the name in your registry.
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          command: [synod-nfs, serve]
          args:
            - --data=/data/node
            - --bind=0.0.0.0
            - --gfs=gfs-0.gfs-nodes:9870,gfs-1.gfs-nodes:9870,gfs-2.gfs-nodes:9870
            - --gfs-token-file=/etc/nfs/token
            - --export=/shared 10.0.0.0/16(rw)
            - --admin=0.0.0.0:2051
            - --json
          ports:
            - {name: admin, containerPort: 2051}
            - {name: clients, containerPort: 2049}
          livenessProbe:
            httpGet: {path: /livez, port: admin}
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 2
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: token, mountPath: /etc/nfs, readOnly: true}
      volumes:
        - name: data
          emptyDir: {}
        - name: token
          secret: {secretName: nfs-token, defaultMode: 0400}
