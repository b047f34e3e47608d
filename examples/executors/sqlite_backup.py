"""A custom executor that backs up an SQLite database, declared in sqlite-backup.json."""

import json
import pathlib
import signal
import sqlite3
import sys

PAGES = 1_000


def say(**message):
    print(json.dumps(message), flush=True)


def backup(database, directory, keep, name):
    folder = pathlib.Path(directory)
    folder.mkdir(parents=True, exist_ok=True)
    part = folder / f".{name}.part"

    def progress(_status, left, total):
        say(type="progress", percent=100 * (total - left) / max(total, 1))

    try:
        # Open read-only, so that a wrong path does not create a new database.
        source = sqlite3.connect(f"{pathlib.Path(database).resolve().as_uri()}?mode=ro", uri=True)
        copy = sqlite3.connect(part)
        source.backup(copy, pages=PAGES, progress=progress)
        copy.close()
        source.close()
        file = part.rename(folder / f"{name}.db")
    finally:
        part.unlink(missing_ok=True)
    for old in sorted(folder.glob("*.db"))[: -int(keep)]:
        old.unlink()
        print("removed", old.name)
    return {"file": str(file), "bytes": file.stat().st_size}


def main():
    start = json.loads(sys.stdin.readline())
    # Cancelling a run sends SIGTERM. Exit normally, so that `finally` removes the partial copy.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    # All attempts of a run use the same name, so that a retry replaces the copy.
    name = (start["scheduled_at"] or start["run"]).replace(":", "")
    try:
        say(type="result", value=backup(**start["options"], name=name))
    except (sqlite3.Error, OSError) as error:
        say(type="error", text=str(error))
        sys.exit(1)


main()
