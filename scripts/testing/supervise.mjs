// `node supervise.mjs COMMAND` runs a shell command, and ends its descendants when it exits or when stdin closes. Stdin closes
// even if the parent is killed. Needs Linux.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';

const SCAN_MS = 1_000;
/** A Docker daemon needs this time to stop its containers. */
const GRACE_MS = 20_000;

const child = spawn('bash', ['-c', process.argv[2]], { detached: true, stdio: ['ignore', 'inherit', 'inherit'] });
/** Nodes start jobs and NATS in new sessions. Those are remembered, because their parents may die first. */
let sessions = new Set([child.pid]);
setInterval(descendants, SCAN_MS);
const stops = [once(process.stdin.resume(), 'end'), once(process, 'SIGTERM')];
const [code] = await Promise.race([once(child, 'exit'), Promise.race(stops).then(() => [])]);

const attached = () => descendants().filter(({ session }) => session === child.pid);
signal(attached(), 'SIGTERM');
for (const endMs = performance.now() + GRACE_MS; attached().length > 0 && performance.now() < endMs;) await pause(100);
for (const endMs = performance.now() + GRACE_MS; descendants().length > 0 && performance.now() < endMs; await pause(20))
  signal(descendants(), 'SIGKILL');
process.exit(code ?? 1);

function descendants() {
  const all = readdirSync('/proc').flatMap((name) => (/^\d+$/.test(name) ? readProcess(name) : []));
  const found = new Set(all.filter(({ session }) => sessions.has(session)));
  for (const { pid } of found) for (const other of all) if (other.parent === pid) found.add(other);
  sessions = new Set([...found].map(({ session }) => session));
  return [...found];
}

function readProcess(pid) {
  try {
    const [state, parent, , session] = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1).split(' ');
    return state === 'Z' ? [] : [{ pid: Number(pid), parent: Number(parent), session: Number(session) }];
  } catch {
    // It has just exited.
    return [];
  }
}

function signal(processes, name) {
  for (const { pid } of processes) {
    try {
      process.kill(pid, name);
    } catch (error) {
      if (error.code !== 'ESRCH') throw error;
    }
  }
}
