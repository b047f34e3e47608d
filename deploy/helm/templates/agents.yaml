{{- $name := include "carillon.name" . }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-agent
  labels: {{- include "carillon.labels" . | nindent 4 }}
spec:
  {{- if not .Values.agents.autoscaling.enabled }}
  replicas: {{ .Values.agents.replicas }}
  {{- end }}
  strategy:
    type: RollingUpdate
    {{- $fewest := ternary .Values.agents.autoscaling.minReplicas .Values.agents.replicas .Values.agents.autoscaling.enabled | int }}
    {{- if not (has (kindOf .Values.agents.surge) (list "bool" "invalid")) }}
    {{- fail "agents.surge must be true, false or null" }}
    {{- else if kindIs "bool" .Values.agents.surge | ternary .Values.agents.surge (lt $fewest 2) }}
    # An old agent drains only after its replacement is ready. The default would stop a quarter of them first.
    rollingUpdate: { maxUnavailable: 0, maxSurge: 25% }
    {{- else }}
    # A terminating agent takes no new work, and its replacement starts while it finishes its jobs.
    rollingUpdate: { maxUnavailable: 1, maxSurge: 0 }
    {{- end }}
  selector:
    matchLabels:
      {{- include "carillon.selector" . | nindent 6 }}
      app.kubernetes.io/component: agent
  template:
    metadata:
      labels:
        {{- include "carillon.labels" . | nindent 8 }}
        app.kubernetes.io/component: agent
      {{- with .Values.agents.annotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "carillon.pod" . | nindent 6 }}
      # What runs may finish, and its result is delivered, before the pod goes.
      terminationGracePeriodSeconds: {{ add .Values.agents.drainSeconds 30 }}
      {{- with .Values.agents.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.agents.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: agent
          args: [agent]
          {{- include "carillon.container" . | nindent 10 }}
          ports:
            - { name: http, containerPort: 8080 }
          env:
            {{- include "carillon.variables" (list (include "carillon.agentEnv" .) .Values.agents.env) | trim | nindent 12 }}
          resources: {{- toYaml .Values.agents.resources | nindent 12 }}
          volumeMounts:
            {{- include "carillon.mounts" . | nindent 12 }}
            {{- with .Values.agents.volumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: data
          emptyDir: {}
        {{- if include "carillon.hasIdentities" . }}
        - name: tmp
          emptyDir: {}
        - name: secrets
          secret:
            secretName: {{ include "carillon.agentSecret" . }}
            defaultMode: 0440
            # The pod waits until the setup Job has stored these keys.
            items:
              - { key: join-token, path: join-token }
              - { key: agent-metrics-token, path: agent-metrics-token }
        {{- else }}
        {{- include "carillon.volumes" . | nindent 8 }}
        {{- end }}
        {{- with .Values.agents.volumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- with .Values.agents.autoscaling }}
{{- if .enabled }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ $name }}-agent
  labels: {{- include "carillon.labels" $ | nindent 4 }}
spec:
  scaleTargetRef:
    apiVersion: apps/v1
    kind: Deployment
    name: {{ $name }}-agent
  minReplicas: {{ .minReplicas }}
  maxReplicas: {{ .maxReplicas }}
  metrics:
    - type: Resource
      resource:
        name: cpu
        target: { type: Utilization, averageUtilization: {{ .cpuUtilization }} }
{{- end }}
{{- end }}
