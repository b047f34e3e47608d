# Laid over compose.yaml: HTTPS at the balancer and at all nodes, with deploy/secrets/tls.crt and tls.key. Make a
# certificate, or use one of your own, which must name localhost, s1, s2 and s3. All nodes restart at once:
#   openssl req -x509 -newkey rsa:3072 -nodes -days 825 -subj /CN=carillon \
#     -addext subjectAltName=DNS:localhost,IP:127.0.0.1,DNS:s1,DNS:s2,DNS:s3 \
#     -keyout deploy/secrets/tls.key -out deploy/secrets/tls.crt
#   chmod 444 deploy/secrets/tls.key deploy/secrets/tls.crt
#   docker compose --file deploy/compose.yaml --file deploy/compose.tls.yaml up --detach
#   export NODE_EXTRA_CA_CERTS=$PWD/deploy/secrets/tls.crt CARILLON_URL=https://127.0.0.1:8080
# Give both files to each later command, or put COMPOSE_FILE=deploy/compose.yaml:deploy/compose.tls.yaml into your environment and
# leave --file out. After you have renewed the certificate, restart the service `balancer`.

x-certificate: &certificate
  secrets:
    - tls.crt
    - tls.key

x-node: &node
  <<: *certificate
  environment: &environment
    CARILLON_HTTP_TLS_CERT: /run/secrets/tls.crt
    CARILLON_HTTP_TLS_KEY: /run/secrets/tls.key

x-server: &server
  <<: *certificate
  environment:
    <<: *environment
    CARILLON_LINK_URL: https://localhost:${CARILLON_UI_PORT:-8080}

services:
  s1: *server
  s2: *server
  s3: *server
  agent: *node

  balancer:
    <<: *certificate
    environment:
      BALANCER_TLS: tls /run/secrets/tls.crt /run/secrets/tls.key
      SERVER_SCHEME: https
      # The certificate of the servers is trusted.
      SSL_CERT_FILE: /run/secrets/tls.crt

  prometheus:
    <<: *certificate
    volumes:
      - ./prometheus.tls.yml:/etc/prometheus/prometheus.yml:ro

secrets:
  tls.crt:
    file: ./secrets/tls.crt
  tls.key:
    file: ./secrets/tls.key
