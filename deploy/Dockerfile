# One image for servers, agents and client commands, made from a tarball of `npm run package`. In the root of the repository:
#   npm ci && npm run package
#   docker build --file deploy/Dockerfile --tag carillon:local .
# For arm64, package with `-- arm64` and build with `--platform linux/arm64 --build-arg ARCHITECTURE=arm64`. Any Docker
# can build it, also without BuildKit.
FROM debian:bookworm-slim
ARG VERSION=0.18.0
ARG ARCHITECTURE=x64
ARG REVISION=unknown
LABEL org.opencontainers.image.title="Carillon" \
      org.opencontainers.image.description="A fault-tolerant distributed job scheduler" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.revision="${REVISION}"

# If this file is not found, type in the root of the repository: npm ci && npm run package
ADD .build/package/carillon-${VERSION}-linux-${ARCHITECTURE}.tar.xz /opt/
# A volume that is mounted on /data takes over its owner. There is no VOLUME on purpose: a server gets a named volume,
# and an agent without one keeps its data in its container, as long as its name (the container's host name) lasts.
RUN ln -s "carillon-${VERSION}-linux-${ARCHITECTURE}" /opt/carillon && \
    ln -s /opt/carillon/bin/carillon /opt/carillon/node/node /usr/local/bin/ && \
    groupadd --gid 1000 node && useradd --uid 1000 --gid node --create-home node && install -d -o node -g node -m 700 /data && \
    groupadd --gid 10001 job && useradd --uid 10001 --gid job --create-home job

WORKDIR /opt/carillon
ENV NODE_ENV=production \
    CARILLON_DATA_DIR=/data
# There is no USER: the entry point needs root to start the node as `node`, with the right to run jobs as `job`.
EXPOSE 8080
STOPSIGNAL SIGTERM
# Not ready counts as unhealthy. The first look comes after one interval. While all is well the shell asks, which costs a
# hundredth of a Node process; else `carillon health` says why.
HEALTHCHECK --interval=10s --timeout=10s --start-period=60s --retries=3 CMD ["bash", "-c", \
  "(exec 3<>/dev/tcp/127.0.0.1/8080 && printf 'GET /readyz HTTP/1.0\\r\\n\\r\\n' >&3 && read -r -t 5 _ status _ <&3 && [ \"$status\" = 200 ]) 2>/dev/null || exec carillon health"]
ENTRYPOINT ["/opt/carillon/deploy/entrypoint.sh"]
CMD ["--help"]
