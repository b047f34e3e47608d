#!/usr/bin/env python3
"""Creates a job, runs it, prints its output and exits with its exit code:

CARILLON_URL=http://127.0.0.1:8080 python3 run_job.py 'make report'
"""

import sys

import carillon


def main(client: carillon.Client, command: str) -> int:
    client.put_job("example-py", schedule="@manually", command=command, targets=1)
    run = client.get_queue("example-py").enqueue(None)
    code = 0
    try:
        run.result()
    except carillon.RunFailedError as error:
        print(error, file=sys.stderr)
        executions = client.request("GET", f"/v1/runs/{run.id}")["executions"]
        code = (executions and executions[-1]["exit_code"]) or 1
    print(client.request("GET", f"/v1/runs/{run.id}/logs"), end="")
    return code


try:
    with carillon.Client(retry_for=60) as client:
        sys.exit(main(client, sys.argv[1] if len(sys.argv) > 1 else "date; uptime"))
except carillon.CarillonError as error:
    print(error, file=sys.stderr)
    sys.exit(125)
