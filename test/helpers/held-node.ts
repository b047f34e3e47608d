/** A node that holds a feature level, and every way to save a job on it. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { type ClientCall, warningOf } from '../../src/client/client.ts';
import { connect } from '../../src/client/connect.ts';
import { openClient } from '../../src/client/open-client.ts';
import { carillon } from '../cli/cli.ts';
import { startDevNode, temporaryDirectory } from './dev-node.ts';
import { startNatsServer } from './nats-server.ts';

const NAMES = { url: 'url', cluster: 'cluster', natsCreds: 'natsCreds', caPin: 'caPin', token: 'token' };

export type HeldNode = Awaited<ReturnType<typeof startHeldNode>>;

/** The node has the queue `mail`, and the scheduled job `nightly` with the input `city`. */
export async function startHeldNode(t: TestContext, level: number) {
  const nats = await startNatsServer();
  const node = await startDevNode({ args: ['--nats-url', nats.url, '--hold-feature-level', String(level)] });
  t.after(() => node.stop().finally(() => nats.stop()));
  const senderTo = async (url: string) => {
    const client = await openClient({ url, cluster: 'dev', names: NAMES });
    t.after(() => client.close());
    return async (call: ClientCall): Promise<string> => {
      const reply = await client.call(call);
      return `${reply.text} ${warningOf(reply)}`;
    };
  };
  const nightly = { schedule: '@daily', command: 'true', inputs: { city: { default: 'Oslo' } } };
  await node.call('PUT', '/v1/jobs/nightly', { body: nightly });
  await node.call('PUT', '/v1/queues/mail', { body: {} });
  return {
    url: node.url,
    call: node.call,
    cli: (...args: string[]) => carillon(args, { env: { CARILLON_URL: node.url } }),
    overHttp: await senderTo(node.url),
    overNats: await senderTo(nats.url),
  };
}

type Document = {
  readonly name: string;
  readonly schedule: string;
  readonly command: string;
  readonly targets: number;
};
/** Saves the job, and returns what the caller is told. */
type WritePath = (node: HeldNode, job: Document) => Promise<string>;

export const JOB_WRITE_PATHS: Record<string, WritePath> = {
  ...apiPaths('overHttp'),
  ...apiPaths('overNats'),
  'job put': (node, job) => withFile(node, job, 'job', 'put'),
  'job put with a list': (node, job) =>
    withFile(node, [job, { name: 'other', schedule: '@manually', command: 'true' }], 'job', 'put'),
  apply: (node, job) => withFile(node, job, 'apply', '-f'),
  'apply --json': (node, job) => withFile(node, job, 'apply', '--json', '-f'),
  'a saved plan': async (node, job) => {
    const plan = join(await temporaryDirectory(), 'plan');
    const told = await withFile(node, job, 'plan', '--out', plan, '-f');
    return told.includes('nothing was stored') ? told : (await node.cli('apply', '--plan', plan)).error;
  },
  "Dkron's restore": async ({ url }, job) => {
    const body = new FormData();
    body.set('file', new Blob([JSON.stringify([job])]));
    const response = await fetch(`${url}/v1/restore`, { method: 'POST', body });
    return `${await response.text()} ${response.headers.get('Carillon-Warning')}`;
  },
  'the library': async ({ url }, job) => {
    const told: unknown[] = [];
    const client = await connect(url, { note: (warning) => told.push(warning) });
    await client.put(job).catch((error: unknown) => told.push(error));
    await client.close();
    return told.join();
  },
};

function apiPaths(send: 'overHttp' | 'overNats'): Record<string, WritePath> {
  return {
    [`put ${send}`]: (node, job) => node[send]({ operation: 'put', body: JSON.stringify(job) }),
    [`put-list ${send}`]: (node, job) => node[send]({ operation: 'put-list', body: JSON.stringify([job]) }),
    [`apply ${send}`]: (node, job) => node[send]({ operation: 'apply', body: JSON.stringify([job]) }),
    [`queue-put ${send}`]: (node, job) =>
      node[send]({ operation: 'queue-put', name: job.name, body: JSON.stringify(job) }),
  };
}

async function withFile(node: HeldNode, content: unknown, ...command: string[]): Promise<string> {
  const file = join(await temporaryDirectory(), 'jobs.json');
  await writeFile(file, JSON.stringify(content));
  return (await node.cli(...command, file)).error;
}
