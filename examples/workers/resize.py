#!/usr/bin/env python3
"""A worker for the job resize-py; it runs until SIGTERM. Create the job first:

carillon job add resize-py --executor worker
CARILLON_URL=http://127.0.0.1:8080 python3 resize.py
"""

from dataclasses import dataclass

import carillon


@dataclass
class Image:
    name: str
    width: int
    seconds: float = 0


def resize(image: Image, context: carillon.Context) -> dict[str, object]:
    """Handles one attempt. The return value becomes the run's result."""
    context.log("resizing", image.name)
    if image.width <= 0:
        raise carillon.Fail("an image has a width", retry=False)
    for step in range(4):
        context.progress(25 * step, "pixels")
        context.sleep(image.seconds / 4)
    return {"name": image.name, "width": image.width // 2}


if __name__ == "__main__":
    with carillon.Client() as client:
        client.get_queue("resize-py", Image).work(resize, slots=4).run()
