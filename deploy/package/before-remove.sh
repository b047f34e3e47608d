#!/bin/sh
# Stops the nodes and their jobs. Debian passes `remove`, RPM the number of remaining versions.
set -e
case "$1" in remove | 0) ;; *) exit 0 ;; esac
[ -d /run/systemd/system ] || exit 0

# Makes the unit send INT instead of TERM, after which jobs would wait for a restart.
trap 'rm -f /run/carillon-removal' EXIT
: >/run/carillon-removal
systemctl stop 'carillon@*.service' || :
systemctl disable carillon@server carillon@agent || :
# It is not active yet if no node has started since it was installed.
systemctl start stop-carillon-jobs || :
systemctl stop stop-carillon-jobs || :
