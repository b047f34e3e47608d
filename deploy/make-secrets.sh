#!/bin/sh
# Makes the secrets of a cluster as files in deploy/secrets/, once. It never overwrites any: a cluster whose key changes
# under way falls apart.
#
# To change the API token later, write into the file that is there: containers see no new one in its place. Send the signal
# inside the containers, since Docker starts none at the next boot that got one by `docker kill`.
#   chmod u+w deploy/secrets/api-token
#   openssl rand -hex 32 | tr -d '\n' >deploy/secrets/api-token
#   for node in $(docker compose --file deploy/compose.yaml ps --quiet s1 s2 s3 agent); do
#     docker exec $node sh -c 'kill -HUP 1'
#   done
#
# To change all but the cluster key, which encrypts the secrets of jobs:
#   docker compose --file deploy/compose.yaml stop agent
#   docker compose --file deploy/compose.yaml stop s1 s2 s3
#   mv deploy/secrets deploy/secrets.old
#   deploy/make-secrets.sh
#   cp --force --preserve=mode deploy/secrets.old/cluster-key deploy/secrets/
#   docker compose --file deploy/compose.yaml up --detach --force-recreate
# With HTTPS, copy tls.crt and tls.key back from deploy/secrets.old before the last command.
set -eu
cd "$(dirname "$0")"

if [ -e secrets ]; then
  echo "make-secrets: deploy/secrets is there already and stays as it is; the first lines of deploy/make-secrets.sh say how to change secrets" >&2
  exit 1
fi
# Of two calls at once one fails here, so that they cannot mix their secrets.
mkdir -m 700 secrets
trap 'rm -rf secrets' EXIT

# 256 random bits as 64 hexadecimal digits.
random() {
  od -An -vtx1 -N32 /dev/urandom | tr -d ' \n'
}

# cluster-key: for all nodes. api-token: for servers, clients and Prometheus, with full rights; over NATS it is the password of the user
# `client`. The others are for a NATS of your own with nats.conf, and compose.yaml does not use them. nats-node-password: for all nodes, as
# user `node`. nats-client-password: for clients of the API, as user `client`, who has full rights there and cannot pose as a node.
# nats-passwords.conf: both, for NATS.
node_password=$(random)
client_password=$(random)
random >secrets/cluster-key
random >secrets/api-token
printf '%s' "$node_password" >secrets/nats-node-password
printf '%s' "$client_password" >secrets/nats-client-password
printf 'NODE_PASSWORD: "%s"\nCLIENT_PASSWORD: "%s"\n' "$node_password" "$client_password" >secrets/nats-passwords.conf

for secret in cluster-key api-token nats-node-password nats-client-password; do
  [ "$(wc -c <"secrets/$secret")" -eq 64 ] || { echo "make-secrets: /dev/urandom gave too little" >&2; exit 1; }
done

# The folder keeps other users of this machine out; inside a container another user than ours reads the single files.
chmod 444 secrets/*
trap - EXIT
echo "make-secrets: made in deploy/secrets: cluster-key, api-token, nats-node-password, nats-client-password, nats-passwords.conf"
