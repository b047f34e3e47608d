# The recommended cluster on one machine: three servers, agents with their own identities, encryption and Prometheus.
#   docker compose up --detach                       # add `--profile demo` before `up` for sample jobs and Grafana
#   docker compose run --rm secrets show token       # to sign in at http://127.0.0.1:8080/ui/
#   docker compose run --rm cli job list
#   deploy/roll.sh                                   # applies an upgrade or changed settings without an outage
# Set the variables in `.env`, and make other changes in `compose.override.yaml`. See docs/compose.md.

# Not `carillon`: that project, with its volumes, belongs to deploy/compose.yaml.
name: carillon-cluster

x-daemon: &daemon
  restart: unless-stopped
  logging:
    driver: json-file
    options: { max-size: 10m, max-file: "5" }

x-carillon: &carillon
  image: carillon:compose
  pull_policy: never
  # Nodes drop to the user `node` at once, and run jobs as the user `job`.
  user: root
  # Forwards signals, and reaps the orphans of shell jobs.
  init: true
  # Without raw sockets, a container cannot intercept the traffic of the others.
  cap_drop: [NET_RAW]

x-task: &task
  <<: *carillon
  entrypoint: [node, deploy/cluster/compose-setup.mjs]
  healthcheck: { disable: true }

x-client-environment: &client-environment
  CARILLON_URL: https://s1:8080,https://s2:8080,https://s3:8080
  NODE_EXTRA_CA_CERTS: /run/ca/ca.pem

x-node-environment: &node-environment
  CARILLON_CLUSTER: ${CARILLON_CLUSTER:-carillon}
  CARILLON_JOIN: s1,s2,s3
  CARILLON_ENCRYPTION: required
  CARILLON_JOB_USER: job

x-server: &server
  <<: [*carillon, *daemon]
  command: [server]
  depends_on:
    secrets: { condition: service_completed_successfully }
  environment:
    <<: *node-environment
    CARILLON_CLUSTER_KEY_FILE: /run/secrets/server/cluster-key
    CARILLON_OTHER_CLUSTER_KEY_FILE: ${CARILLON_OTHER_CLUSTER_KEY_FILE:-}
    CARILLON_API_TOKEN_FILE: /run/secrets/server/api-token
    CARILLON_SLOTS: "0"
    CARILLON_HOLD_FEATURE_LEVEL: ${CARILLON_HOLD_FEATURE_LEVEL:-}
    CARILLON_LINK_URL: http://127.0.0.1:${CARILLON_UI_PORT:-8080}
    CARILLON_TLS_NAMES: ${CARILLON_TLS_NAMES:-localhost}
  stop_grace_period: 35s

services:
  # Creates the cluster key and the admin token, unless they exist.
  secrets:
    <<: *task
    # The other services share this image.
    build: .
    command: [keys]
    network_mode: none
    # `show` prints secrets. Unlike the daemon's default driver, this one is sure to delete them with the container.
    logging: { driver: json-file }
    volumes:
      - server-secrets:/run/secrets/server
      - grafana-secrets:/run/secrets/grafana
      - ca:/run/ca

  # Each server publishes HTTPS, and NATS with TLS.
  s1:
    <<: *server
    hostname: s1
    ports: ["${CARILLON_BIND:-127.0.0.1}:8081:8080", "${CARILLON_BIND:-127.0.0.1}:4222:4280"]
    volumes: ["s1-data:/data", "server-secrets:/run/secrets/server:ro"]

  s2:
    <<: *server
    hostname: s2
    ports: ["${CARILLON_BIND:-127.0.0.1}:8082:8080", "${CARILLON_BIND:-127.0.0.1}:4223:4280"]
    volumes: ["s2-data:/data", "server-secrets:/run/secrets/server:ro"]

  s3:
    <<: *server
    hostname: s3
    ports: ["${CARILLON_BIND:-127.0.0.1}:8083:8080", "${CARILLON_BIND:-127.0.0.1}:4224:4280"]
    volumes: ["s3-data:/data", "server-secrets:/run/secrets/server:ro"]

  # Plain HTTP for this machine only, so that a browser needs no CA. It forwards over HTTPS to any ready server.
  balancer:
    <<: *daemon
    image: caddy:2-alpine
    depends_on:
      secrets: { condition: service_completed_successfully }
    environment:
      SERVER_SCHEME: https
      SSL_CERT_FILE: /run/ca/ca.pem
    ports: ["127.0.0.1:${CARILLON_UI_PORT:-8080}:8080"]
    volumes: ["./deploy/Caddyfile:/etc/caddy/Caddyfile:ro", "ca:/run/ca:ro"]

  # Creates the tokens of the agents and of Prometheus, unless the stored ones are valid.
  tokens:
    <<: *task
    command: [tokens]
    depends_on: [s1, s2, s3]
    environment:
      <<: *client-environment
      UI_PORT: ${CARILLON_UI_PORT:-8080}
      AGENT_TAGS: ${CARILLON_AGENT_TAG:-}
    volumes:
      - server-secrets:/run/secrets/server:ro
      - agent-secrets:/run/secrets/agent
      - prometheus-secrets:/run/secrets/prometheus
      - ca:/run/ca:ro
      # Makes these files readable for the users of Prometheus and Grafana, whatever the umask of the clone.
      - ./deploy/cluster/prometheus.yml:/run/public/prometheus.yml
      - ./deploy/alerts.yml:/run/public/alerts.yml
      - ./deploy/grafana-datasource.yml:/run/public/grafana-datasource.yml
      - ./deploy/grafana-dashboards.yml:/run/public/grafana-dashboards.yml
      - ./deploy/grafana-dashboard.json:/run/public/grafana-dashboard.json

  # Jobs run in these containers, which have a shell, coreutils and Node.js.
  agent:
    <<: [*carillon, *daemon]
    command: [agent]
    scale: ${CARILLON_AGENTS:-2}
    depends_on:
      tokens: { condition: service_completed_successfully }
    # The join token sets the tags. This label makes Compose replace the agents when they change.
    labels:
      carillon.tags: ${CARILLON_AGENT_TAG:-}
    environment:
      <<: *node-environment
      CARILLON_JOIN_TOKEN_FILE: /run/secrets/agent/join-token
      CARILLON_HTTP_ADDR: 0.0.0.0:8080
      # Protects only the agents' own /metrics. Servers do not accept it.
      CARILLON_API_TOKEN_FILE: /run/secrets/agent/agent-metrics-token
      CARILLON_DRAIN_TIMEOUT: 60s
    # The drain timeout, the longest `grace` of a job, and a margin.
    stop_grace_period: 90s
    volumes: ["agent-secrets:/run/secrets/agent:ro"]

  prometheus:
    <<: *daemon
    image: prom/prometheus:v3.13.2
    depends_on:
      tokens: { condition: service_completed_successfully }
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - ./deploy/cluster/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./deploy/alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus-data:/prometheus
      - prometheus-secrets:/run/secrets/prometheus:ro
      - ca:/run/ca:ro

  # The command line, as an admin. The profile keeps `up` from starting it.
  cli:
    <<: *task
    profiles: [cli]
    # If /backups is mounted, it runs as that folder's owner, who then owns the backups. It can still read root's files.
    entrypoint:
      - sh
      - -c
      - |
        export CARILLON_TOKEN="$${CARILLON_TOKEN-$$(cat /run/secrets/server/api-token)}"
        [ -d /backups ] && [ "$$(id -u)" = 0 ] || exec carillon "$$@"
        exec setpriv $$(stat --format '--reuid=%u --regid=%g' /backups) --keep-groups \
          --inh-caps=+dac_override --ambient-caps=+dac_override carillon "$$@"
      - cli
    environment:
      <<: *client-environment
      # For links to the manual: a browser cannot reach the servers by their names.
      CARILLON_LINK_URL: http://127.0.0.1:${CARILLON_UI_PORT:-8080}
    # Its output can contain new tokens.
    logging: { driver: none }
    volumes: ["server-secrets:/run/secrets/server:ro", "ca:/run/ca:ro"]

  # Creates the queue and the workflow of deploy/demo/, and the worker's token.
  demo:
    <<: *task
    profiles: [demo]
    command: [demo]
    depends_on:
      tokens: { condition: service_completed_successfully }
    environment: *client-environment
    volumes: ["server-secrets:/run/secrets/server:ro", "worker-secrets:/run/secrets/worker", "ca:/run/ca:ro"]

  worker:
    <<: [*task, *daemon]
    profiles: [demo]
    user: node
    entrypoint: [node, deploy/demo/worker.mjs]
    depends_on:
      demo: { condition: service_completed_successfully }
    environment: *client-environment
    volumes: ["worker-secrets:/run/secrets/worker:ro", "ca:/run/ca:ro"]

  grafana:
    <<: *daemon
    profiles: [demo, metrics]
    image: grafana/grafana:13.2.4
    depends_on: [prometheus]
    environment:
      GF_SECURITY_ADMIN_PASSWORD__FILE: /run/secrets/grafana/password
    ports: ["127.0.0.1:3000:3000"]
    volumes:
      - ./deploy/grafana-datasource.yml:/etc/grafana/provisioning/datasources/carillon.yml:ro
      - ./deploy/grafana-dashboards.yml:/etc/grafana/provisioning/dashboards/carillon.yml:ro
      - ./deploy/grafana-dashboard.json:/etc/grafana/dashboards/carillon.json:ro
      - grafana-data:/var/lib/grafana
      - grafana-secrets:/run/secrets/grafana:ro

volumes:
  s1-data:
  s2-data:
  s3-data:
  prometheus-data:
  grafana-data:
  ca:
  # Each service mounts only its own secrets.
  server-secrets:
  agent-secrets:
  prometheus-secrets:
  grafana-secrets:
  worker-secrets:
