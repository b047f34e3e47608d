# Builds the image from source, for the architecture of the host (x64 or arm64), with nothing but Docker:
#   docker build --tag carillon .
# Releases use deploy/Dockerfile, which starts from a finished package.
FROM node:26-bookworm-slim AS nodejs

# Keeps the slow build of nats-server cached when other parts of package.json change.
FROM nodejs AS versions
COPY package.json /
RUN node --print "require('/package.json').config.nats" >/nats-version

FROM golang:1.27-bookworm AS build
RUN apt-get update && apt-get install --yes --no-install-recommends gcc libc6-dev libatomic1 patchelf
COPY --from=nodejs /usr/local /usr/local
WORKDIR /source

COPY --from=versions /nats-version /
COPY scripts/nats-server.mjs scripts/
RUN node --input-type=module --eval "import { addNatsServer } from './scripts/nats-server.mjs'; \
    addNatsServer({ folder: '/nats-server', version: '$(cat /nats-version)', architecture: process.arch })"

COPY package.json package-lock.json ./
RUN npm ci --no-audit --no-fund
COPY scripts/prerequisites.mjs scripts/
# The script's `--prefix` would hide the global npm settings, such as a registry mirror.
RUN NPM_CONFIG_GLOBALCONFIG=$(npm config get globalconfig) node scripts/prerequisites.mjs node

COPY . .
# sed is for checkouts with CRLF line ends. The client library is for workers, such as the demo's.
RUN sed --in-place 's/\r$//' deploy/entrypoint.sh deploy/package/carillon && \
    chmod +x deploy/entrypoint.sh deploy/package/carillon && \
    npm run build && folder=$(node scripts/package.mjs --program-only) && mv "$folder" /opt/carillon && \
    node scripts/build-client.mjs && mkdir /opt/carillon/node_modules/@carillon && \
    cp --recursive clients/typescript /opt/carillon/node_modules/@carillon/client && \
    cp --recursive deploy /opt/carillon/ && chmod --recursive u=rwX,go=rX /opt/carillon

FROM debian:bookworm-slim
LABEL org.opencontainers.image.title="Carillon" \
      org.opencontainers.image.licenses="Apache-2.0"
COPY --from=build /opt/carillon /opt/carillon

# The rest is as in deploy/Dockerfile, which explains it.
RUN ln -s /opt/carillon/bin/carillon /opt/carillon/node/node /usr/local/bin/ && \
    groupadd --gid 1000 node && useradd --uid 1000 --gid node --create-home node && install -d -o node -g node -m 700 /data && \
    groupadd --gid 10001 job && useradd --uid 10001 --gid job --create-home job

WORKDIR /opt/carillon
ENV NODE_ENV=production \
    CARILLON_DATA_DIR=/data
EXPOSE 8080
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=10s --start-period=60s --retries=3 CMD ["bash", "-c", \
  "(exec 3<>/dev/tcp/127.0.0.1/8080 && printf 'GET /readyz HTTP/1.0\\r\\n\\r\\n' >&3 && read -r -t 5 _ status _ <&3 && [ \"$status\" = 200 ]) 2>/dev/null || exec carillon health"]
ENTRYPOINT ["/opt/carillon/deploy/entrypoint.sh"]
CMD ["--help"]
