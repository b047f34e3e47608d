/** `python -m carillon worker` against a real node. The library's unit tests cover crashes, signals and recycling. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { startDevNode, temporaryDirectory } from '../helpers/dev-node.ts';
import { pythonPath } from '../helpers/python-path.ts';
import { runProgram } from './programs.ts';

/** The lock is held for as long as a hung handler's process lives, and an overlapping attempt fails to take it. */
const APPLICATION = `
import fcntl, json, subprocess, sys, time
import carillon

def handle(payload, context):
    with open("account.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        context.log("last attempt:", context.is_last_attempt)
        if payload == "hang":
            time.sleep(3600)
    return "alone"

client = carillon.Client()
handler = client.get_queue("stuck").handler(handle)

if __name__ == "__main__":
    queue = client.queue("stuck", grace="1s", retry={"delay": "100ms"})
    hung = queue.enqueue("hang", concurrency_key="account-1", attempt_timeout="1s", retries=1)
    following = queue.enqueue("next", concurrency_key="account-1")
    worker = subprocess.Popen([sys.executable, "-m", "carillon", "worker", "app:handler", "--processes", "2"])
    try:
        result = following.result(60)
    finally:
        worker.terminate()
    attempts = client.request("GET", f"/v1/runs/{hung.id}")["executions"]
    print(json.dumps([result, worker.wait(), [[one["outcome"], one["output"]] for one in attempts]]))
`;

test('a hung Python handler is dead before its retry or the next run of its concurrency key starts', async (t) => {
  const [node, cwd] = await Promise.all([startDevNode(), temporaryDirectory()]);
  t.after(() => node.stop());
  await writeFile(join(cwd, 'app.py'), APPLICATION);
  const environment = { CARILLON_URL: node.url, PYTHONPATH: await pythonPath() };

  const { out } = await runProgram(['python3', 'app.py'], { cwd, environment });

  const killed = 'carillon: the process was killed, because the handler did not stop in time\ntimed out after 1s\n';
  const attempts = ['False', 'True'].map((isLast) => ['timed-out', `last attempt: ${isLast}\n${killed}`]);
  assert.deepEqual(JSON.parse(out), ['alone', 0, attempts]);
});

const HANDED_BACK = `
import subprocess, sys
import carillon

def handle(_payload, context):
    try:
        print(context.is_final(OSError()), flush=True)
        context.sleep("1h")
    finally:
        print(context.is_final(OSError()), flush=True)

client = carillon.Client()
handler = client.get_queue("last").handler(handle)

if __name__ == "__main__":
    client.queue("last", retries=0).enqueue(1)
    command = [sys.executable, "-m", "carillon", "worker", "app:handler", "--processes", "1", "--shutdown-timeout", "1ms"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as worker:
        before = worker.stdout.readline()
        worker.terminate()
        print(before + worker.stdout.read())
`;

test('in a child process, no error is final once the attempt is handed back', async (t) => {
  const [node, cwd] = await Promise.all([startDevNode(), temporaryDirectory()]);
  t.after(() => node.stop());
  await writeFile(join(cwd, 'app.py'), HANDED_BACK);
  const environment = { CARILLON_URL: node.url, PYTHONPATH: await pythonPath() };

  const { out } = await runProgram(['python3', 'app.py'], { cwd, environment });

  assert.equal(out.trim(), 'True\nFalse');
});
