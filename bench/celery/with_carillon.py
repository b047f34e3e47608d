"""The Carillon application. As a program, it enqueues the given number of runs, or works with `threads SLOTS`."""

import os
import sys

from task import record

import carillon

client = carillon.Client(os.environ["SERVER_URL"])
handlers = [client.get_queue("record").handler(lambda number, context: record(number))]

if __name__ == "__main__":
    with client:
        if sys.argv[1] == "threads":
            client.work(handlers, slots=int(sys.argv[2]))
            client.run_workers()
        else:
            client.queue("record").enqueue_many(list(range(int(sys.argv[1]))))
