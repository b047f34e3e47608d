# A whole cluster on one machine: three servers behind a balancer, and agents. For a new cluster, use the more secure
# compose.yaml in the root of the repository; docs/compose.md says how to move there.
#   npm ci && npm run package
#   deploy/make-secrets.sh
#   docker compose --file deploy/compose.yaml up --build --detach
# Sign in at http://127.0.0.1:8080/ui/ with deploy/secrets/api-token. `.env` has the settings, and compose.tls.yaml adds HTTPS.
# `down` stops the cluster and keeps its data, `down --volumes` deletes the data. If a container is unhealthy, this says why:
#   docker compose --file deploy/compose.yaml exec s1 carillon health
# Without Carillon on this machine, give commands there:
#   docker compose --file deploy/compose.yaml exec -T s1 carillon job list --token-file /run/secrets/api-token
# Containers see a changed Caddyfile or prometheus.yml only after `up --detach --force-recreate` with the name of their service.

x-logging: &logging
  driver: json-file
  options:
    max-size: 10m
    max-file: "5"

# Without limits here. If you set some, give each node at least 256 MB (`mem_limit`) and a quarter of a processor (`cpus`); jobs that
# take more memory than their container has are ended before the node.
x-node: &node
  image: ${CARILLON_IMAGE}
  # Root only until the entry point has started the node as the user `node`: see .env.
  user: ${CARILLON_START_USER:-node}
  # Passes signals on and buries orphans of shell jobs.
  init: true
  restart: unless-stopped
  logging: *logging
  secrets:
    - cluster-key
    - api-token

x-environment: &environment
  CARILLON_CLUSTER: ${CARILLON_CLUSTER}
  CARILLON_JOB_USER: ${CARILLON_JOB_USER:-}
  # All three, since a container that is recreated may have another address.
  CARILLON_JOIN: s1,s2,s3
  # The traffic stays on this machine, and the balancer and Prometheus use plain HTTP. The root compose.yaml encrypts it.
  CARILLON_ENCRYPTION: "off"
  CARILLON_CLUSTER_KEY_FILE: /run/secrets/cluster-key
  # Prometheus, Grafana and clients on this machine read the same file.
  CARILLON_API_TOKEN_FILE: /run/secrets/api-token

x-server: &server
  <<: *node
  command: [server]
  # The drain (10 s), the longest `grace` of a job (10 s by default), and 10 s for the rest; a little more.
  stop_grace_period: 35s

x-server-environment: &server-environment
  <<: *environment
  # Servers schedule, agents work.
  CARILLON_SLOTS: "0"
  CARILLON_HOLD_FEATURE_LEVEL: ${CARILLON_HOLD_FEATURE_LEVEL:-}
  # For links in notifications and from the CLI. Set CARILLON_UI_PORT in .env to publish the balancer on another port.
  CARILLON_LINK_URL: http://127.0.0.1:${CARILLON_UI_PORT:-8080}

services:
  s1:
    <<: *server
    # Once, for all nodes: they share the name of the image.
    build:
      context: ..
      dockerfile: deploy/Dockerfile
    hostname: s1
    environment: *server-environment
    ports:
      - 127.0.0.1:8081:8080
      # For clients that speak NATS: their user is `client`, and the password the API token:
      #   carillon job list --url nats://client:$(cat deploy/secrets/api-token)@127.0.0.1:4222
      - 127.0.0.1:4222:4280
    volumes:
      - s1-data:/data

  s2:
    <<: *server
    hostname: s2
    environment: *server-environment
    ports:
      - 127.0.0.1:8082:8080
    volumes:
      - s2-data:/data

  s3:
    <<: *server
    hostname: s3
    environment: *server-environment
    ports:
      - 127.0.0.1:8083:8080
    volumes:
      - s3-data:/data

  # For clients: any server that is ready.
  balancer:
    image: caddy:2-alpine
    restart: unless-stopped
    logging: *logging
    ports:
      - 127.0.0.1:${CARILLON_UI_PORT:-8080}:8080
    volumes:
      - ./Caddyfile:/etc/caddy/Caddyfile:ro

  # Any number of them: CARILLON_AGENTS in .env, or up --scale agent=5. Each is named after its container and keeps its data
  # in it: one that is restarted is the same node, one that is recreated is another, one that is scaled away has gone.
  # Jobs run in this container, which has a shell, coreutils, Node.js and the npm packages of all executors. For other programs, extend
  # the image.
  agent:
    <<: *node
    command: [agent]
    scale: ${CARILLON_AGENTS:-2}
    environment:
      <<: *environment
      CARILLON_TAG: ${CARILLON_AGENT_TAG}
      CARILLON_HTTP_ADDR: 0.0.0.0:8080
      # What runs may finish, and its result is delivered, before the container goes. If jobs have a longer `grace` than 10 s, raise
      # stop_grace_period too.
      CARILLON_DRAIN_TIMEOUT: 60s
    stop_grace_period: 90s

  prometheus:
    image: prom/prometheus:v3.13.2
    profiles: [metrics]
    restart: unless-stopped
    logging: *logging
    ports:
      - 127.0.0.1:9090:9090
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus-data:/prometheus
    secrets:
      - api-token

  # User admin, whose first password is the API token.
  grafana:
    image: grafana/grafana:13.2.4
    profiles: [metrics]
    restart: unless-stopped
    logging: *logging
    environment:
      GF_SECURITY_ADMIN_PASSWORD__FILE: /run/secrets/api-token
    ports:
      - 127.0.0.1:3000:3000
    volumes:
      - ./grafana-datasource.yml:/etc/grafana/provisioning/datasources/carillon.yml:ro
      - ./grafana-dashboards.yml:/etc/grafana/provisioning/dashboards/carillon.yml:ro
      - ./grafana-dashboard.json:/etc/grafana/dashboards/carillon.json:ro
      - grafana-data:/var/lib/grafana
    secrets:
      - api-token

volumes:
  s1-data:
  s2-data:
  s3-data:
  prometheus-data:
  grafana-data:

secrets:
  cluster-key:
    file: ./secrets/cluster-key
  api-token:
    file: ./secrets/api-token
