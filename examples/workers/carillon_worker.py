"""A Carillon worker library for Python. Copy this file into your project; resize.py shows how to use it."""

import collections
import http.client
import json
import os
import secrets
import sys
import threading
import time
import traceback
import urllib.error
import urllib.request

URL = os.environ.get("CARILLON_URL", "http://127.0.0.1:8080").rstrip("/")
TOKEN = os.environ.get("CARILLON_TOKEN", "")
# Servers reject requests over 1 MiB and keep results of up to 64 KiB.
OUTPUT_MAX = 100_000
RESULT_MAX = 65_536
# Started attempts to remember for deduplication. A response delayed by this many attempts has expired.
KNOWN_MAX = 10_000
# How long output is buffered before it is sent.
TOGETHER_SECONDS = 0.5
ANSWER_SECONDS = 15
# Shorter timeout while a leased attempt is running, to leave time to try another server.
ANSWER_SECONDS_ANXIOUS = 3.5


class Failure(Exception):
    """Fails an attempt. Set `retry` to False to prevent retries, or to a delay such as "5m"."""

    def __init__(self, reason, retry=None):
        super().__init__(reason)
        self.retry = retry


class Snooze(Exception):
    """Ends an attempt without using up a retry. The run starts again after the delay, as in Snooze("5m")."""


class Run:
    """An attempt assigned to this worker."""

    def __init__(self, task, lock):
        self.task = task
        self.lock = lock
        self.stopped = threading.Event()
        self.news = {}
        self.end = {}

    def log(self, text):
        with self.lock:
            self.news["output"] = (self.news.get("output", "") + text + "\n")[-OUTPUT_MAX:]

    def progress(self, percent, text=""):
        with self.lock:
            self.news["progress"] = {"percent": percent, "text": text}


def ask_by_http(body, timeout):
    headers = {"Content-Type": "application/json", "User-Agent": "carillon_worker.py"}
    if TOKEN:
        headers["Authorization"] = f"Bearer {TOKEN}"
    request = urllib.request.Request(f"{URL}/v1/work", json.dumps(body).encode(), headers)
    try:
        with urllib.request.urlopen(request, timeout=timeout) as answer:
            return json.load(answer)
    except urllib.error.HTTPError as refusal:
        raise refused(refusal.code, refusal.read().decode(errors="replace")) from refusal
    except http.client.HTTPException as error:
        raise OSError(repr(error)) from error


def refused(status, text):
    """Returns an OSError for a transient failure, and exits the process on a permanent one."""
    if status == 429 or status >= 500:
        return OSError(text)
    print(text, file=sys.stderr)
    os._exit(1)


def told(result, run):
    """Drops a result that cannot be sent, rather than fail the attempt and have the work repeated."""
    try:
        if len(json.dumps(result, allow_nan=False)) <= RESULT_MAX:
            return result
        run.log("the result is left out: it is too large")
    except (TypeError, ValueError) as error:
        run.log(f"the result is left out: {error}")
    return None


class Worker:
    """A worker for a job. `ask(body, timeout_seconds)` sends a request and returns the response or raises OSError."""

    def __init__(self, job, work, slots=1, ask=ask_by_http):
        self.work = work
        self.ask = ask
        self.about = {"worker": secrets.token_hex(16), "jobs": [job], "name": "python", "slots": slots}
        self.place = None
        self.runs = {}
        self.known = collections.deque(maxlen=KNOWN_MAX)
        self.silence = threading.Timer(0, self.stop_again)
        self.is_leaving = False
        self.lock = threading.Lock()
        self.has_news = threading.Event()

    def serve(self):
        threading.Thread(target=self.tell, daemon=True).start()
        while self.runs or not self.is_leaving:
            self.has_news.set()
            self.say("10s")
        self.say("0s")

    def tell(self):
        """Sends updates one at a time, so that a result never overtakes its output."""
        while True:
            if self.has_news.wait(TOGETHER_SECONDS) or any(run.news for run in list(self.runs.values())):
                self.has_news.clear()
                while not self.say("2s", with_news=True):
                    pass

    def leave(self, *_signal):
        """Stops accepting work. `serve` returns once all running attempts have finished and been acknowledged."""
        self.is_leaving = True
        threading.Thread(target=self.say, args=("0s",)).start()

    def say(self, wait, with_news=False):
        """Reports the runs, optionally with their updates, and applies the response. Returns False on failure."""
        sent_at = time.monotonic()
        with self.lock:
            runs = [{"execution": execution} for execution in self.runs]
            told = {}
            if with_news:
                told = {execution: run.news for execution, run in self.runs.items()}
                ends = [run.end for run in self.runs.values() if run.end]
                if not ends and not any(told.values()):
                    return True
                wait = wait if ends else "0s"
                runs = [{"execution": execution, **run.news, **run.end} for execution, run in self.runs.items()]
                for run in self.runs.values():
                    run.news = {}
            is_anxious = any(run.task["again"] for run in self.runs.values())
            call = {**self.about, "place": self.place, "runs": runs, "leaving": self.is_leaving, "wait": wait}
        try:
            answer = self.ask(call, ANSWER_SECONDS_ANXIOUS if is_anxious else ANSWER_SECONDS)
        except OSError as error:
            print(f"goes on without an answer: {error}", file=sys.stderr)
            with self.lock:
                for execution, news in told.items():
                    if execution in self.runs:
                        later = self.runs[execution].news
                        output = news.get("output", "") + later.get("output", "")
                        self.runs[execution].news = {**news, **later, "output": output[-OUTPUT_MAX:]}
            time.sleep(0.5)
            return False
        with self.lock:
            self.hear(answer, sent_at + answer["valid_ms"] / 1000)
        return True

    def hear(self, answer, valid_until):
        self.place = answer["place"]
        for execution in answer["done"]:
            self.runs.pop(execution, None)
        for execution in answer["stop"]:
            if execution in self.runs:
                self.runs[execution].stopped.set()
        valid = valid_until - time.monotonic()
        if valid <= 0:
            return
        self.silence.cancel()
        self.silence = threading.Timer(valid, self.stop_again)
        self.silence.daemon = True
        self.silence.start()
        for task in answer["start"]:
            # The same attempt may be delivered twice.
            if task["execution"] not in self.known:
                self.known.append(task["execution"])
                run = self.runs[task["execution"]] = Run(task, self.lock)
                threading.Thread(target=self.do, args=(run,), daemon=True).start()

    def stop_again(self):
        """Runs when the lease expires, even during a request, and stops the attempts that are retried elsewhere."""
        with self.lock:
            for run in self.runs.values():
                if run.task["again"]:
                    run.stopped.set()

    def do(self, run):
        try:
            end = {"result": told(self.work(run.task["input"], run), run)}
        except Snooze as snooze:
            end = {"error": "snoozed", "snooze": str(snooze)}
        except Failure as failure:
            end = {"error": str(failure), "retry": failure.retry}
        except Exception as error:
            run.log(traceback.format_exc())
            end = {"error": repr(error)}
        with self.lock:
            run.end = {"ended": True, **end}
        self.has_news.set()
