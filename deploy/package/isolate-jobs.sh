#!/bin/sh
# Makes the packaged services run jobs as the user carillon-job from their next start. The first installation runs this
# script; on an installation without job isolation, run it yourself as root. See docs/job-isolation.md.
set -e
jobs=/var/lib/carillon-jobs
drop_in=/etc/systemd/system/carillon@.service.d/job-user.conf

getent passwd carillon-job >/dev/null ||
  useradd --system --user-group --home-dir "$jobs" --shell /usr/sbin/nologin carillon-job
# The node and the users of `su` must be able to enter it.
install -d -o carillon-job -g carillon-job -m 751 "$jobs"
chown -R -P --from=carillon carillon-job: "$jobs"
[ -e "$drop_in" ] || install -D -m 644 "$(dirname "$0")/job-user.conf" "$drop_in"
[ ! -d /run/systemd/system ] || systemctl daemon-reload
