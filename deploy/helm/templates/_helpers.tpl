{{- define "carillon.name" -}}
{{ if contains "carillon" .Release.Name }}{{ .Release.Name }}{{ else }}{{ .Release.Name }}-carillon{{ end }}
{{- end }}

{{- define "carillon.secret" -}}
{{ .Values.existingSecret | default (include "carillon.name" .) }}
{{- end }}

{{- /* Named after the tags, so that after a change new agents wait for the join token that grants them. */ -}}
{{- define "carillon.agentSecret" -}}
{{ include "carillon.name" . }}-agent-{{ .Values.agents.tags | default "" | sha256sum | trunc 8 }}
{{- end }}

{{- define "carillon.selector" -}}
app.kubernetes.io/name: carillon
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "carillon.labels" -}}
{{ include "carillon.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{- /* The servers, as their headless service names them. The port must not change, because old and new pods work together during an upgrade. */ -}}
{{- define "carillon.join" -}}
{{- $name := include "carillon.name" . -}}
{{- range $place := until (int .Values.servers.replicas) }}{{ if $place }},{{ end }}{{ $name }}-{{ $place }}.{{ $name }}-peers:4222{{ end }}
{{- end }}

{{- /*
"true" or empty. `helm template` and Argo CD always report an installation; they are recognised by an existingSecret that
cannot be looked up.
*/ -}}
{{- define "carillon.isRealInstall" -}}
{{- if not .Values.existingSecret }}true{{ else if lookup "v1" "Secret" .Release.Namespace .Values.existingSecret }}true{{ end }}
{{- end }}

{{- /* "true" or empty. Existing jobs may depend on their user, so an upgrade keeps what is deployed. */ -}}
{{- define "carillon.isolatesJobs" -}}
{{- if kindIs "bool" .Values.isolateJobs }}
{{- if and .Values.isolateJobs .Values.kubernetesJobs.enabled }}
{{- fail "isolateJobs cannot be combined with kubernetesJobs.enabled: the job user cannot read the service account's token" }}
{{- end }}
{{- if .Values.isolateJobs }}true{{ end }}
{{- else if .Values.kubernetesJobs.enabled }}
{{- else if .Release.IsInstall }}
{{- include "carillon.isRealInstall" . }}
{{- else }}
{{- $servers := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "carillon.name" .) }}
{{- if eq (dig "spec" "template" "spec" "securityContext" "runAsUser" 1000 $servers | toString) "0" }}true{{ end }}
{{- end }}
{{- end }}

{{- /* The value of a variable in a workload that is already deployed, or empty. Takes the root, the kind, and both names. */ -}}
{{- define "carillon.deployedVariable" -}}
{{- $workload := lookup "apps/v1" (index . 1) (first .).Release.Namespace (index . 2) }}
{{- $variable := index . 3 }}
{{- range dig "spec" "template" "spec" "containers" list $workload }}
{{- range .env }}{{ if eq .name $variable }}{{ .value | default "" }}{{ end }}{{ end }}
{{- end }}
{{- end }}

{{- /* "optional", "required" or empty. An upgrade keeps what is deployed. YAML reads an unquoted `off` as false. */ -}}
{{- define "carillon.encryption" -}}
{{- $mode := .Values.encryption | default "off" | toString }}
{{- if or .Values.nats.url (not (kindIs "invalid" .Values.encryption)) }}
{{- else if not .Release.IsInstall }}
{{- $mode = include "carillon.deployedVariable" (list . "StatefulSet" (include "carillon.name" .) "CARILLON_ENCRYPTION") | default "off" }}
{{- else if include "carillon.isRealInstall" . }}
{{- $mode = "required" }}
{{- else }}
{{- fail "the chart cannot look up existingSecret, so it cannot tell whether this release is new: set encryption to required for a new release, or to off for one that runs without encryption" }}
{{- end }}
{{- if not (has $mode (list "off" "optional" "required")) }}
{{- fail "encryption must be off, optional or required" }}
{{- else if ne $mode "off" }}
{{- if .Values.nats.url }}{{ fail "encryption needs the built-in NATS: with nats.url, use a tls:// address instead" }}{{ end }}
{{- $mode }}
{{- else if .Values.agents.identities }}
{{- fail "agents.identities needs encryption: set it to required, or to optional for a running cluster" }}
{{- end }}
{{- end }}

{{- /* "true" or empty. A Job in this namespace could mount the cluster key, so identities would protect nothing. */ -}}
{{- define "carillon.jobsShareNamespace" -}}
{{- if and .Values.kubernetesJobs.enabled (has .Release.Namespace (.Values.kubernetesJobs.namespaces | default (list .Release.Namespace))) }}true{{ end }}
{{- end }}

{{- /* "true" or empty. An upgrade keeps what is deployed. */ -}}
{{- define "carillon.hasIdentities" -}}
{{- if kindIs "bool" .Values.agents.identities }}
{{- if .Values.agents.identities }}true{{ end }}
{{- else if not (include "carillon.encryption" .) }}
{{- else if .Release.IsInstall }}
{{- if not (include "carillon.jobsShareNamespace" .) }}true{{ end }}
{{- else if include "carillon.deployedVariable" (list . "Deployment" (print (include "carillon.name" .) "-agent") "CARILLON_JOIN_TOKEN_FILE") }}true
{{- end }}
{{- end }}

{{- /* The settings that servers and agents share. The context has `hasIdentity` for an agent with an identity. */ -}}
{{- define "carillon.env" -}}
- name: POD_NAME
  valueFrom: { fieldRef: { fieldPath: metadata.name } }
- name: CARILLON_CLUSTER
  value: {{ .Values.cluster | quote }}
- name: CARILLON_HTTP_ADDR
  value: ":8080"
{{- if .hasIdentity }}
- name: CARILLON_JOIN_TOKEN_FILE
  value: /run/secrets/carillon/join-token
- name: CARILLON_API_TOKEN_FILE
  value: /run/secrets/carillon/agent-metrics-token
{{- else }}
- name: CARILLON_CLUSTER_KEY_FILE
  value: /run/secrets/carillon/cluster-key
- name: CARILLON_API_TOKEN_FILE
  value: /run/secrets/carillon/api-token
{{- end }}
- name: CARILLON_ENCRYPTION
  value: {{ include "carillon.encryption" . | default "off" | quote }}
{{- if include "carillon.isolatesJobs" . }}
- name: CARILLON_JOB_USER
  value: job
{{- end }}
{{- if .Values.nats.url }}
- name: CARILLON_NATS_URL
  value: {{ .Values.nats.url | quote }}
- name: CARILLON_NATS_USER
  value: {{ .Values.nats.user | quote }}
- name: CARILLON_NATS_PASSWORD_FILE
  value: /run/secrets/carillon/nats-node-password
{{- else }}
- name: CARILLON_JOIN
  value: {{ include "carillon.join" . | quote }}
{{- end }}
{{- end }}

{{- define "carillon.serverEnv" -}}
{{ include "carillon.env" . }}
- name: CARILLON_BOOTSTRAP_EXPECT
  value: {{ .Values.servers.replicas | quote }}
- name: CARILLON_SLOTS
  value: {{ int64 .Values.servers.slots | quote }}
- name: CARILLON_ADVERTISE_ADDR
  value: $(POD_NAME).{{ include "carillon.name" . }}-peers:8080
{{- if or (include "carillon.encryption" .) .Values.tlsNames }}
{{- $name := include "carillon.name" . }}
{{- $full := printf "%s.%s" $name .Release.Namespace }}
- name: CARILLON_TLS_NAMES
  value: {{ concat (list $name $full (print $full ".svc") (print $full ".svc.cluster.local")) (.Values.tlsNames | default list) | join "," | quote }}
{{- end }}
{{- if eq (toString .Values.literalPayloads) "false" }}
{{- fail "payloads are always literal: move secret references from payloads into the job, and remove literalPayloads" }}
{{- end }}
{{- if eq (toString .Values.defaults) "2026" }}
{{- fail "defaults: 2026 is no longer supported: remove it, and set targets: all on the jobs that must run on every matching node, or the cluster setting default-targets all" }}
{{- end }}
{{- if (.Values.backup).dir }}
{{ include "carillon.backupEnv" . }}
{{- end }}
{{- end }}

{{- /* The defaults are repeated here, because `helm upgrade --reuse-values` does not read new ones from values.yaml. */ -}}
{{- define "carillon.backupEnv" -}}
{{- $backup := .Values.backup }}
{{- $isExternal := hasPrefix "s3://" $backup.dir }}
{{- range .Values.servers.volumeMounts }}
{{- if hasPrefix (print (clean .mountPath) "/") (print (clean $backup.dir) "/") }}{{ $isExternal = true }}{{ end }}
{{- end }}
{{- if not $isExternal }}
{{- fail "backup.dir must be an s3:// URL, or a folder on a shared volume from servers.volumes and servers.volumeMounts" }}
{{- end }}
- name: CARILLON_BACKUP_DIR
  value: {{ quote $backup.dir }}
- name: CARILLON_BACKUP_EVERY
  value: {{ dig "every" "24h" $backup | quote }}
- name: CARILLON_BACKUP_KEEP
  value: {{ dig "keep" 14 $backup | quote }}
- name: CARILLON_BACKUP_CONTINUOUS
  value: {{ dig "continuous" true $backup | quote }}
- name: CARILLON_AWAIT_RESTORE
  value: {{ dig "awaitRestore" true $backup | quote }}
{{- end }}

{{- define "carillon.agentEnv" -}}
{{ include "carillon.env" (dict "Values" .Values "Release" .Release "hasIdentity" (include "carillon.hasIdentities" .)) }}
- name: CARILLON_DRAIN_TIMEOUT
  value: {{ printf "%ds" (int .Values.agents.drainSeconds) | quote }}
{{- if and .Values.agents.tags (not (include "carillon.hasIdentities" .)) }}
- name: CARILLON_TAG
  value: {{ .Values.agents.tags | quote }}
{{- end }}
{{- end }}

{{- /* The chart's variables, then the user's: a text or number, or a map with `valueFrom`. Helm 4 refuses a name that stands twice. */ -}}
{{- define "carillon.variables" -}}
{{- $own := index . 1 | default dict }}
{{- range first . | fromYamlArray }}
{{- if not (hasKey $own .name) }}
{{ toYaml (list .) }}
{{- end }}
{{- end }}
{{- range $name, $value := $own }}
- name: {{ $name }}
  {{- if kindIs "map" $value }}
  {{- toYaml $value | nindent 2 }}
  {{- else }}
  value: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "carillon.image" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- end }}

{{- define "carillon.container" -}}
{{ include "carillon.image" . }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
    {{- if include "carillon.isolatesJobs" . }}
    add: [SETUID, SETGID, KILL]
    {{- end }}
livenessProbe:
  httpGet: { path: /livez, port: http }
  periodSeconds: 10
  timeoutSeconds: 5
  failureThreshold: 6
readinessProbe:
  httpGet: { path: /readyz, port: http }
  periodSeconds: 2
  timeoutSeconds: 5
{{- end }}

{{- /* Empty: the namespace's default. */ -}}
{{- define "carillon.account" -}}
{{ .Values.serviceAccount | default (ternary (include "carillon.name" .) "" .Values.kubernetesJobs.enabled) }}
{{- end }}

{{- define "carillon.pod" -}}
automountServiceAccountToken: {{ .Values.kubernetesJobs.enabled }}
{{- with include "carillon.account" . }}
serviceAccountName: {{ . }}
{{- end }}
# Their variables begin with the name of the release, as settings of Carillon may.
enableServiceLinks: false
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{ toYaml . | nindent 2 }}
{{- end }}
securityContext:
  {{- if include "carillon.isolatesJobs" . }}
  # Only root gets capabilities. The image's entry point starts the node as user 1000.
  runAsUser: 0
  {{- else }}
  runAsNonRoot: true
  runAsUser: 1000
  {{- end }}
  runAsGroup: 1000
  fsGroup: 1000
  seccompProfile: { type: RuntimeDefault }
{{- end }}

{{- define "carillon.volumes" -}}
- name: tmp
  emptyDir: {}
- name: secrets
  secret:
    secretName: {{ include "carillon.secret" . }}
    defaultMode: 0440
{{- end }}

{{- define "carillon.mounts" -}}
- { name: data, mountPath: /data }
- { name: tmp, mountPath: /tmp }
- { name: secrets, mountPath: /run/secrets/carillon, readOnly: true }
{{- end }}
