{{- $name := include "carillon.name" . }}
{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  labels: {{- include "carillon.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "carillon.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{- include "carillon.selector" . | nindent 14 }}
    - ports:
        - port: http
{{- end }}
{{- if .Values.ingress.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}
  labels: {{- include "carillon.labels" . | nindent 4 }}
  {{- $annotations := deepCopy (.Values.ingress.annotations | default dict) }}
  {{- if eq (include "carillon.encryption" .) "required" }}
  {{- $annotations = merge $annotations (dict "nginx.ingress.kubernetes.io/backend-protocol" "HTTPS") }}
  {{- end }}
  {{- with $annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ . }}
  {{- end }}
  {{- with .Values.ingress.tlsSecret }}
  tls:
    - hosts: [{{ $.Values.ingress.host }}]
      secretName: {{ . }}
  {{- end }}
  rules:
    - host: {{ .Values.ingress.host }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend: { service: { name: {{ $name }}, port: { name: http } } }
{{- end }}
{{- if .Values.serviceMonitor.enabled }}
---
# Each pod, servers and agents.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-metrics
  labels:
    {{- include "carillon.labels" . | nindent 4 }}
    app.kubernetes.io/component: metrics
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "carillon.selector" . | nindent 4 }}
  ports:
    - { name: http, port: 8080, targetPort: http }
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  labels:
    {{- include "carillon.labels" . | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "carillon.selector" . | nindent 6 }}
      app.kubernetes.io/component: metrics
  endpoints:
    - port: http
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval }}
      {{- if include "carillon.encryption" . }}
      relabelings:
        - { action: keep, sourceLabels: [__meta_kubernetes_pod_label_app_kubernetes_io_component], regex: server }
      scheme: https
      tlsConfig:
        serverName: {{ $name }}
        ca: { secret: { name: {{ $name }}-metrics, key: ca.crt } }
      authorization:
        credentials: { name: {{ $name }}-metrics, key: metrics-token }
    # Agents have no certificate.
    - port: http
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval }}
      relabelings:
        - { action: keep, sourceLabels: [__meta_kubernetes_pod_label_app_kubernetes_io_component], regex: agent }
      {{- end }}
      authorization:
        {{- if include "carillon.hasIdentities" . }}
        credentials: { name: {{ $name }}-metrics, key: agent-metrics-token }
        {{- else if eq (include "carillon.encryption" .) "required" }}
        {{- fail "serviceMonitor with encryption: required needs agents.identities, or Prometheus would send the admin token to agents in plain text" }}
        {{- else }}
        credentials: { name: {{ include "carillon.secret" . }}, key: api-token }
        {{- end }}
{{- end }}
