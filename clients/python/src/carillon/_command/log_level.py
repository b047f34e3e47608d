"""The flag `--log-level`, which applies to the parent and to each child."""

import argparse
import logging

_LEVELS = ("debug", "info", "warning", "error", "critical")
_FORMAT = "%(asctime)s %(levelname)s %(name)s[%(process)d]: %(message)s"


def parse_log_level(text: str) -> str:
    level = {"warn": "warning", "fatal": "critical"}.get(text.lower(), text.lower())
    if level not in _LEVELS:
        raise argparse.ArgumentTypeError(f"{text!r} is not a log level; allowed: {', '.join(_LEVELS)}")
    return level


def set_log_level(level: str | None) -> None:
    """Call it after the application is loaded. Its handlers, formats and the levels of its named loggers stay."""
    if level is not None:
        logging.getLogger().setLevel(level.upper())
        # Unlike a handler of the root logger, this one gets only the records that no other handler gets.
        logging.lastResort = logging.StreamHandler()
        logging.lastResort.setFormatter(logging.Formatter(_FORMAT))
