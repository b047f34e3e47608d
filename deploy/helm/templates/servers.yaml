{{- $name := include "carillon.name" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "carillon.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.servers.replicas }}
  serviceName: {{ $name }}-peers
  # They found the cluster together.
  podManagementPolicy: Parallel
  # An update still replaces one server at a time, and stops at the first that does not become ready.
  updateStrategy: { type: RollingUpdate }
  selector:
    matchLabels:
      {{- include "carillon.selector" . | nindent 6 }}
      app.kubernetes.io/component: server
  template:
    metadata:
      labels:
        {{- include "carillon.labels" . | nindent 8 }}
        app.kubernetes.io/component: server
      {{- with .Values.servers.annotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "carillon.pod" . | nindent 6 }}
      # The drain, the longest grace of a job, and 10 s for the rest; a little more.
      terminationGracePeriodSeconds: 35
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "carillon.selector" . | nindent 20 }}
                    app.kubernetes.io/component: server
      {{- with .Values.servers.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.servers.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: server
          args: [server]
          {{- include "carillon.container" . | nindent 10 }}
          ports:
            - { name: http, containerPort: 8080 }
            {{- if not .Values.nats.url }}
            - { name: nats, containerPort: 4222 }
            - { name: nats-routes, containerPort: 6222 }
            {{- end }}
          env:
            {{- include "carillon.variables" (list (include "carillon.serverEnv" .) .Values.servers.env) | trim | nindent 12 }}
          {{- with (.Values.backup).credentialsSecret }}
          envFrom:
            - secretRef: { name: {{ quote . }} }
          {{- end }}
          resources: {{- toYaml .Values.servers.resources | nindent 12 }}
          volumeMounts:
            {{- include "carillon.mounts" . | nindent 12 }}
            {{- with .Values.servers.volumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        {{- include "carillon.volumes" . | nindent 8 }}
        {{- with .Values.servers.volumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.servers.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.servers.storage }}
---
# Names for the servers, also while they are not ready: they have to meet first.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-peers
  labels: {{- include "carillon.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "carillon.selector" . | nindent 4 }}
    app.kubernetes.io/component: server
  ports:
    - { name: http, port: 8080, targetPort: http }
---
# For clients: any server that is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels:
    {{- include "carillon.labels" . | nindent 4 }}
    app.kubernetes.io/component: server
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "carillon.selector" . | nindent 4 }}
    app.kubernetes.io/component: server
  ports:
    - { name: http, port: {{ .Values.service.port }}, targetPort: http{{ if eq (include "carillon.encryption" .) "required" }}, appProtocol: https{{ end }} }
---
# An upgrade of machines takes one server at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "carillon.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "carillon.selector" . | nindent 6 }}
      app.kubernetes.io/component: server
