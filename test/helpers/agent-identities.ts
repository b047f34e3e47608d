/** Steps for tests of agents that join with tokens. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { AgentCredentials } from '../../src/startup/agents/agent-credentials.ts';
import { Cluster, SERVERS } from './cluster.ts';
import type { DevNode, ProcessResult } from './dev-node.ts';

export const CLUSTER = 'demo';
export const FLEET_TOKEN = { ephemeral: true, uses: 'unlimited', expires: 'never' };

/** Starts up to three servers with the built-in NATS. They run no jobs. */
export async function startForAgents(expect: number, encryption = 'required'): Promise<Cluster> {
  const [names, token] = [SERVERS.slice(0, expect), randomBytes(16).toString('hex')];
  const serverArgs = ['--encryption', encryption, '--slots', '0'];
  const cluster = await Cluster.create({ name: CLUSTER, join: names, sharesJoinList: true, expect, token, serverArgs });
  await cluster.startServers(names);
  return cluster;
}

export async function refusedAgent(cluster: Cluster, name: string, ...args: readonly string[]): Promise<ProcessResult> {
  const { up, ended } = await cluster.spawn('agent', name, args);
  assert.ok((await up.catch(() => undefined)) === undefined, `${name} was admitted`);
  return ended;
}

/** Stops all servers, and starts them again. With `isEmpty`, they form a new cluster. */
export async function restartServers(cluster: Cluster, args: readonly string[] = [], isEmpty = false): Promise<void> {
  const names = [...cluster.servers.keys()].sort();
  for (const name of names) await cluster.stop(name, 'SIGINT');
  if (isEmpty) for (const name of names) cluster.wipe(name);
  await cluster.startServers(names, args);
  await cluster.call('GET', '/v1/jobs?consistent=true');
}

/** Waits for these agents, and checks that a job for all nodes runs on exactly them. */
export async function untilWorking(cluster: Cluster, ...names: readonly string[]): Promise<void> {
  const job = { name: 'probe', schedule: '@manually', targets: 'all', executor: 'shell' };
  await cluster.call('POST', '/v1/jobs', { body: { ...job, executor_config: { command: 'true' } }, status: 201 });
  for (const name of names) await cluster.untilAlive(name);
  const { code, out, error } = await cluster.cli('job', 'run', 'probe', '--json');
  assert.equal(code, 0, error);
  assert.deepEqual([...new Set(out.match(/(?<="node_name":")[^"]+/g))].sort(), names, out);
}

export function credentialsFile({ directory }: DevNode): string {
  return join(directory, 'agent-credentials.json');
}

export async function credentialsOf(agent: DevNode): Promise<AgentCredentials> {
  return JSON.parse(await readFile(credentialsFile(agent), 'utf8'));
}
