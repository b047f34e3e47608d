#!/usr/bin/env bash
# Creates a job, runs it, prints its output and exits with its exit code. Requires curl (7.71 or later) and jq:
#
#   CARILLON_URL=http://127.0.0.1:8080 ./run-job.sh 'make report'
set -euo pipefail

url=${CARILLON_URL:-http://127.0.0.1:8080}
command=${1:-date; uptime}
answer=$(mktemp)
trap 'rm -f "$answer"' EXIT

# Writes the response to $answer. curl retries during a server restart or a leader election, always with the same
# Idempotency-Key, so the request takes effect only once.
call() {
  local status
  status=$(curl --silent --show-error --output "$answer" --write-out '%{http_code}' --max-time 30 \
    --retry 60 --retry-delay 1 --retry-max-time 60 --retry-all-errors \
    --header "Idempotency-Key: $(newKey)" ${CARILLON_TOKEN:+--header "Authorization: Bearer $CARILLON_TOKEN"} \
    --request "$1" "$url$2" "${@:3}") || exit 125
  [ "$status" -lt 300 ] || { jq --raw-output '.detail' "$answer" >&2; exit 125; }
}

newKey() { od -An -N16 -tx1 /dev/urandom | tr -d ' \n'; }

call POST /v1/jobs --data "$(jq --null-input --arg command "$command" \
  '{name: "example-sh", schedule: "@manually", command: $command, targets: 1}')"
call POST '/v1/jobs/example-sh/run?wait=false'
run=$(jq --raw-output '.run.id' "$answer")

# Keep each long poll short, so that a proxy or a dead server cannot block it for long.
state=running
while [ "$state" = pending ] || [ "$state" = running ]; do
  call GET "/v1/runs/$run?wait=20s"
  state=$(jq --raw-output '.state' "$answer")
done
code=$(jq '.executions[-1].exit_code // 1' "$answer")

call GET "/v1/runs/$run/logs"
cat "$answer"
[ "$state" = succeeded ] || { echo "run $run $state" >&2; exit "$code"; }
