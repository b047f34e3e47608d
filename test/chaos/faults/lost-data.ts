/**
 * Corrupts or deletes the data of a stopped server, and waits for it to recover. The API reports a server as `wounded`
 * until it has recovered its lost log entries.
 */
import { readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { call } from '../cluster/http.ts';
import type { NodeProcess } from '../cluster/node-process.ts';

/** Corrupts one byte of the log or deletes the log, keeping the ballot file. Returns a description. */
export async function damageLog({ spec }: NodeProcess, draw: number): Promise<string> {
  const log = join(spec.directory, 'log.journal');
  const name = (await readdir(log)).sort().at(-1);
  if (name === undefined || draw < 0.3) {
    await rm(log, { recursive: true });
    return 'its log deleted';
  }
  const bytes = await readFile(join(log, name));
  // A killed server's log ends in zeros.
  const usedBytes = bytes.findLastIndex((byte) => byte !== 0) + 1;
  const offset = Math.floor(draw * usedBytes);
  bytes[offset] = (bytes[offset] ?? 0) ^ 1;
  await writeFile(join(log, name), bytes);
  return `byte ${offset} of ${usedBytes} in its log changed`;
}

/** Deletes the contents but keeps the directory, which may be a mount point. */
export async function loseDisk({ spec }: NodeProcess): Promise<void> {
  for (const name of await readdir(spec.directory)) await rm(join(spec.directory, name), { recursive: true });
}

export interface Recovery {
  readonly node: NodeProcess;
  readonly servers: readonly NodeProcess[];
  /** The server has a new identity, and must be admitted as a replacement. */
  readonly isNew: boolean;
  readonly timeoutMs: number;
}

/** Waits until the server is a healthy voter again. Returns false on a timeout. */
export async function untilRecovered({ node, servers, isNew, timeoutMs }: Recovery): Promise<boolean> {
  const others = servers.filter((server) => server !== node);
  const deadlineMs = performance.now() + timeoutMs;
  // Require several healthy polls in a row: the leader may not have noticed the restart yet.
  for (let healthyPolls = 0; healthyPolls < POLLS_REQUIRED;) {
    if (performance.now() > deadlineMs) return false;
    // Safe to repeat: once the replacement is admitted, no server is waiting under that name.
    if (isNew) await callAny(others, 'POST', `/v1/cluster/servers/${node.name}/replace`);
    healthyPolls = (await isHealthyVoter(node, others)) ? healthyPolls + 1 : 0;
    await pause(POLL_MS);
  }
  return true;
}

const POLLS_REQUIRED = 3;
const POLL_MS = 300;

async function isHealthyVoter(node: NodeProcess, others: readonly NodeProcess[]): Promise<boolean> {
  const ready = await call(node, 'GET', '/readyz', { timeoutMs: 2_000 });
  if (ready?.status !== 200) return false;
  const { nodeId } = JSON.parse(await readFile(join(node.spec.directory, 'node.json'), 'utf8')) as { nodeId: string };
  const reply = await callAny(others, 'GET', '/v1/cluster');
  const { servers = [] } = (reply ?? {}) as { readonly servers?: readonly KnownServer[] };
  return servers.some(({ node: id, role, alive, wounded }) => id === nodeId && role === 'voter' && alive && !wounded);
}

interface KnownServer {
  readonly node: string;
  readonly role: string;
  readonly alive: boolean;
  readonly wounded: boolean;
}

/** Returns the first successful response, if any. */
async function callAny(servers: readonly NodeProcess[], method: string, path: string): Promise<unknown> {
  for (const server of servers) {
    const reply = await call(server, method, path, { timeoutMs: 2_000 });
    if (reply?.status === 200) return reply.json;
  }
  return undefined;
}
