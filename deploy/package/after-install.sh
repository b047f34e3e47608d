#!/bin/sh
# Nodes run from a copy of their version, whose files are links to the same bytes. So an upgrade takes nothing away from a
# running node, which still loads parts of its program, until its restart.
set -e
getent passwd carillon >/dev/null ||
  useradd --system --user-group --home-dir /var/lib/carillon --shell /usr/sbin/nologin carillon
install -d -o carillon -g carillon -m 700 /etc/carillon /var/lib/carillon
[ -e /var/lib/carillon-jobs ] || install -d -o carillon -g carillon -m 750 /var/lib/carillon-jobs

cd /usr/lib/carillon
[ -e /etc/default/carillon ] || install -D -m 600 package/deploy/package/environment /etc/default/carillon
# Only a first installation isolates jobs, because existing jobs may depend on their user. Debian passes `configure`
# without a previous version, RPM the number 1. Data can be left from an earlier installation, with or without isolation.
case "${1:-}:${2:-}" in configure: | 1:)
  if [ -z "$(ls -A /var/lib/carillon)" ] || getent passwd carillon-job >/dev/null; then
    package/deploy/package/isolate-jobs.sh
  fi
  ;;
esac
new=$(mktemp -d running.XXXXXX)
chmod 755 "$new"
cp -al package/. "$new"
ln -sfn "$new" next
mv -T next current

if [ -d /run/systemd/system ]; then
  systemctl daemon-reload
  # The journal says why a node does not start.
  systemctl try-restart 'carillon*.service' || :
fi
for old in running.*; do
  [ "$old" = "$new" ] || readlink /proc/[0-9]*/exe | grep -q "^$PWD/$old/" || rm -rf "$old"
done
