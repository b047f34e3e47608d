#!/bin/sh
# The image's entry point. Container runtimes give capabilities only to root. So the container starts as root, and this
# script starts Carillon as the user `node`, with the capabilities that it needs to run jobs as another user. See
# docs/job-isolation.md.
set -eu
[ "$(id -u)" = 0 ] || exec carillon "$@"
data=${CARILLON_DATA_DIR:-/data}
# A node that has always run as root could not open its files as another user.
[ -n "${CARILLON_JOB_USER:-}" ] || [ "$(stat -c %u "$data/node.json" 2>/dev/null)" != 0 ] || exec carillon "$@"

# Keeps the groups that the runtime has added, except root's.
groups=$({ id -G node; id -G; } | tr ' ' '\n' | grep -vx 0 | sort -u | paste -sd ,)
as_node="setpriv --reuid=node --regid=node --groups=$groups"
export HOME=/home/node

# A new node isolates its jobs. An existing one without the marker does not, since its jobs may depend on their user.
case "${CARILLON_JOB_USER:-}:${1:-}" in :server | :agent)
  [ -e "$data/node.json" ] || $as_node install -D /dev/null "$data/isolates-jobs"
  [ ! -e "$data/isolates-jobs" ] || export CARILLON_JOB_USER=job
  ;;
esac
[ "${CARILLON_JOB_USER:-node}" != node ] || exec $as_node carillon "$@"

# Compose mounts secrets, and Kubernetes creates volumes, with access for everyone. These commands fail on read-only file
# systems; the node refuses to start if jobs could read its keys or data.
{
  chgrp node /run/secrets && chmod 750 /run/secrets || :
  chmod o= "$data" || :
  chmod +t /tmp || :
} 2>/dev/null

# A new volume belongs to root. A folder that has files or another owner is not ours to take.
if [ -d "${CARILLON_BACKUP_DIR:-}" ]; then
  find -H "$CARILLON_BACKUP_DIR" -maxdepth 0 -user root -empty -exec chown node {} + || :
fi

capabilities=-all,+setuid,+setgid,+kill
exec $as_node --no-new-privs --inh-caps="$capabilities" --ambient-caps="$capabilities" carillon "$@"
