{{- if include "carillon.encryption" . }}
{{- $name := include "carillon.name" . }}
{{- $secrets := list (print $name "-metrics") }}
{{- if include "carillon.hasIdentities" . }}
{{- $secrets = append $secrets (include "carillon.agentSecret" .) }}
{{- if include "carillon.jobsShareNamespace" . }}
{{- fail "with agents.identities, kubernetesJobs.namespaces must list only other namespaces: in this one, a Job could mount the cluster key" }}
{{- end }}
{{- if hasKey (.Values.agents.env | default dict) "CARILLON_TAG" }}
{{- fail "with agents.identities, the join token sets the tags: use agents.tags instead of agents.env.CARILLON_TAG" }}
{{- end }}
{{- end }}
{{- range $secrets }}
---
# The Job below fills it: only a running cluster can create tokens.
apiVersion: v1
kind: Secret
metadata:
  name: {{ . }}
  labels: {{- include "carillon.labels" $ | nindent 4 }}
{{- end }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}-setup
  labels: {{- include "carillon.labels" . | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-setup
  labels: {{- include "carillon.labels" . | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: {{ toJson $secrets }}
    verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-setup
  labels: {{- include "carillon.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}-setup
subjects:
  - kind: ServiceAccount
    name: {{ $name }}-setup
    namespace: {{ .Release.Namespace }}
---
# Not a hook, because `helm install --wait` runs hooks only once the agents are ready. A Job is immutable, so each revision
# has its own.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name | trunc 48 }}-setup-{{ list .Release.Revision .Chart.Version .Values | toJson | sha256sum | trunc 8 }}
  labels: {{- include "carillon.labels" . | nindent 4 }}
spec:
  template:
    spec:
      restartPolicy: OnFailure
      serviceAccountName: {{ $name }}-setup
      enableServiceLinks: false
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      # It has the cluster key, so it runs where the servers do.
      {{- with .Values.servers.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.servers.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: setup
          command: [node, /opt/carillon/deploy/cluster/kubernetes-setup.mjs]
          {{- include "carillon.image" . | nindent 10 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          env:
            - { name: CARILLON_URL, value: "https://{{ $name }}:{{ .Values.service.port }}" }
            - { name: NODE_EXTRA_CA_CERTS, value: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt }
            - { name: METRICS_SECRET, value: {{ $name }}-metrics }
            {{- if include "carillon.hasIdentities" . }}
            - { name: AGENT_SECRET, value: {{ include "carillon.agentSecret" . }} }
            - { name: AGENT_TAGS, value: {{ .Values.agents.tags | default "" | quote }} }
            {{- end }}
          resources:
            requests: { cpu: 100m, memory: 128Mi }
            limits: { memory: 512Mi }
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
            - { name: secrets, mountPath: /run/secrets/carillon, readOnly: true }
      volumes:
        {{- include "carillon.volumes" . | nindent 8 }}
{{- end }}
