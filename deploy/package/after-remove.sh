#!/bin/sh
set -e
case "$1" in
  remove | 0)
    rm -rf /usr/lib/carillon
    [ ! -d /run/systemd/system ] || systemctl daemon-reload || :
    ;;
  purge)
    # Only settings are deleted. The key and the data may be the only copy.
    rm -f /etc/carillon/server.json /etc/carillon/agent.json /etc/default/carillon
    rm -f /etc/systemd/system/carillon@.service.d/job-user.conf
    rmdir /etc/systemd/system/carillon@.service.d 2>/dev/null || :
    keep() {
      [ ! -e "$1" ] || rmdir "$1" 2>/dev/null || echo "carillon: kept $1, which holds $2. To delete it: rm -r $1"
    }
    keep /etc/carillon 'keys or other files of yours'
    keep /var/lib/carillon "this node's data"
    keep /var/lib/carillon-jobs 'files written by jobs'
    ;;
esac
