# Three nodes. Clients use http://dbdb-http:8221, which reaches nodes that are ready.
apiVersion: v1
kind: Service
metadata: {name: dbdb}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # nodes find each other before they are ready
  selector: {app: dbdb}
---
apiVersion: v1
kind: Service
metadata: {name: dbdb-http}
spec:
  selector: {app: dbdb}
  ports: [{port: 8221}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: dbdb}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: dbdb}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: dbdb}
spec:
  serviceName: dbdb
  replicas: 3
  podManagementPolicy: Parallel # readiness requires a quorum
  selector: {matchLabels: {app: dbdb}}
  template:
    metadata: {labels: {app: dbdb}}
    spec:
      securityContext: {runAsNonRoot: true, fsGroup: 65532}
      containers:
        - name: dbdb
          image: dbdb
          args:
            - --node-id=$(POD)
            - --advertise-host=$(POD).dbdb
            - --raft-port=2221
            - --http-port=8221
            - --peers=dbdb-0.dbdb:8221,dbdb-1.dbdb:8221,dbdb-2.dbdb:8221
            - --stop-delay=10s
          env: [{name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]
          livenessProbe: {httpGet: {path: /healthz, port: 8221}, timeoutSeconds: 3}
          readinessProbe: {httpGet: {path: /readyz, port: 8221}, periodSeconds: 2}
          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 1Gi}}
