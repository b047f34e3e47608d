"""Only a producer imports this module: it is neither an app's `tasks` module nor reachable from the URLs."""

import os
import time

from django.tasks import task


@task
def plain():
    return "plain"


@task
def hold(path):
    while os.path.exists(path):
        time.sleep(0.05)


@task
def größe():
    return "large"
