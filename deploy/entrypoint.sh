#!/bin/sh
# The image's entry point. Container runtimes give capabilities only to root. So with CARILLON_JOB_USER, the container
# starts as root, and this script starts Carillon as the user `node` with the capabilities that it needs to run jobs as
# another user. See docs/job-isolation.md.
set -eu
[ -n "${CARILLON_JOB_USER:-}" ] && [ "$(id -u)" = 0 ] || exec carillon "$@"

# Compose mounts secrets, and Kubernetes creates volumes, with access for everyone. These commands fail on read-only file
# systems; the node refuses to start if jobs could read its keys or data.
{
  chgrp node /run/secrets && chmod 750 /run/secrets || :
  chmod o= "${CARILLON_DATA_DIR:-/data}" || :
  chmod +t /tmp || :
} 2>/dev/null

# A new volume belongs to root. A folder that has files or another owner is not ours to take.
if [ -d "${CARILLON_BACKUP_DIR:-}" ]; then
  find -H "$CARILLON_BACKUP_DIR" -maxdepth 0 -user root -empty -exec chown node {} + || :
fi

# Keeps the groups that the runtime has added, except root's.
groups=$({ id -G node; id -G; } | tr ' ' '\n' | grep -vx 0 | sort -u | paste -sd ,)
capabilities=-all,+setuid,+setgid,+kill
export HOME=/home/node
exec setpriv --reuid=node --regid=node --groups="$groups" --no-new-privs \
  --inh-caps="$capabilities" --ambient-caps="$capabilities" carillon "$@"
