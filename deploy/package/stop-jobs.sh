#!/bin/sh
# Terminates the jobs that a stopped node has left running (survive-restarts), and waits for them. On TERM, their
# supervising process gives each job its grace period, then exits.
supervisors() {
  grep -ls '/carillon@[^/]*\.service$' /proc/[0-9]*/cgroup | cut -d / -f 3 | while read -r pid; do
    # A container on this machine may have its own installation.
    [ "$(readlink "/proc/$pid/ns/pid")" = "$(readlink /proc/self/ns/pid)" ] || continue
    if grep -qsz '/shell-host\.worker\.js$' "/proc/$pid/cmdline"; then echo "$pid"; fi
  done
}
supervisors | xargs -r kill
while [ -n "$(supervisors)" ]; do sleep 0.5; done
