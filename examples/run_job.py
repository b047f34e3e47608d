#!/usr/bin/env python3
"""Creates a job, runs it, prints its output and exits with its exit code:

    CARILLON_URL=http://127.0.0.1:8080 python3 run_job.py 'make report'
"""

import http.client
import json
import os
import sys
import time
import urllib.error
import urllib.request
import uuid

URL = os.environ.get("CARILLON_URL", "http://127.0.0.1:8080").rstrip("/")
TOKEN = os.environ.get("CARILLON_TOKEN", "")
PATIENCE_SECONDS = 60


def call(method, path, body=None):
    """Returns the response body as bytes, retrying during a server restart or a leader election.

    All retries use the same Idempotency-Key, so the request takes effect only once.
    """
    headers = {"Idempotency-Key": str(uuid.uuid4())}
    if TOKEN:
        headers["Authorization"] = f"Bearer {TOKEN}"
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(URL + path, data, headers, method=method)
    give_up_at = time.monotonic() + PATIENCE_SECONDS
    while True:
        try:
            with urllib.request.urlopen(request, timeout=30) as answer:
                return answer.read()
        except urllib.error.HTTPError as refusal:
            failure = refusal.read().decode(errors="replace")
            is_passing = refusal.code == 429 or refusal.code >= 500
        except (OSError, http.client.HTTPException) as error:
            failure = str(error)
            is_passing = True
        if not is_passing or time.monotonic() > give_up_at:
            print(f"{method} {path}: {failure}", file=sys.stderr)
            sys.exit(125)
        time.sleep(0.5)


def main():
    command = sys.argv[1] if len(sys.argv) > 1 else "date; uptime"
    job = {"name": "example-py", "schedule": "@manually", "command": command, "targets": 1}
    call("POST", "/v1/jobs", job)
    begun = json.loads(call("POST", "/v1/jobs/example-py/run?wait=false"))
    path = f"/v1/runs/{begun['run']['id']}"
    run = {"state": "running"}
    # Keep each long poll short, so that a proxy or a dead server cannot block it for long.
    while run["state"] in ("pending", "running"):
        run = json.loads(call("GET", f"{path}?wait=20s"))
    sys.stdout.buffer.write(call("GET", f"{path}/logs"))
    if run["state"] != "succeeded":
        print(f"run {run['id']} {run['state']}: {run['reason']}", file=sys.stderr)
        codes = [execution["exit_code"] for execution in run["executions"]]
        sys.exit(codes[-1] if codes and codes[-1] else 1)


main()
