#!/usr/bin/env python3
"""A worker for the job resize-py; it runs until SIGTERM. Create the job first:

    carillon job put --name resize-py --schedule @manually --executor worker
    CARILLON_URL=http://127.0.0.1:8080 python3 resize.py
"""

import signal

from carillon_worker import Failure, Worker


def resize(image, run):
    """Handles one attempt. The return value becomes the run's result."""
    run.log(f"resizes {image['name']}")
    if image["width"] <= 0:
        raise Failure("an image has a width", retry=False)
    for step in range(4):
        run.progress(25 * step, "pixels")
        if run.stopped.wait(image.get("seconds", 0) / 4):
            raise Failure("stopped")
    return {"name": image["name"], "width": image["width"] // 2}


if __name__ == "__main__":
    worker = Worker("resize-py", resize, slots=4)
    signal.signal(signal.SIGTERM, worker.leave)
    worker.serve()
