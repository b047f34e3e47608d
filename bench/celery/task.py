"""The task of both systems. It records each call, so that lost and repeated tasks are found."""

import os

_calls = os.open(os.environ["CALLS_FILE"], os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)


def record(number):
    os.write(_calls, b"%d\n" % number)
    return number
