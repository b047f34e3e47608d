"""`python -m carillon worker MODULE:NAME`"""

import argparse

from ._command import UsageError, add_worker_arguments, run_worker
from ._errors import CarillonError


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m carillon")
    summary = "runs handlers in child processes, and kills those that exceed their timeout"
    worker = parser.add_subparsers(dest="command", required=True).add_parser(
        "worker", help=summary, description=summary
    )
    worker.add_argument(
        "target",
        metavar="MODULE:NAME",
        help="a queue with types, the value of queue.handler(...), a list of them, or a function that returns one",
    )
    add_worker_arguments(worker)
    options = parser.parse_args()
    try:
        run_worker(options.target, vars(options))
    except UsageError as error:
        worker.error(str(error))
    except CarillonError as error:
        worker.exit(1, f"carillon: {error}\n")


if __name__ == "__main__":
    main()
