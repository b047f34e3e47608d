# The application is a separate project, so that it keeps running when the cluster is removed.
name: shop

services:
  shop:
    image: carillon:compose
    pull_policy: never
    restart: unless-stopped
    init: true
    user: root
    network_mode: host
    healthcheck: { disable: true }
    entrypoint: [node, shop/main.mjs]
    environment:
      CARILLON_URL: https://localhost:8081,https://localhost:8082,https://localhost:8083
      NODE_EXTRA_CA_CERTS: /shop/ca.pem
    volumes: ["./shop:/opt/carillon/shop:ro", "~/shop:/shop"]
