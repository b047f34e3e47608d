/**
 * Directories that releases below the oldest supported level left when they were killed under load. Each has log entries
 * that are not in its stored state, and one server of each cluster lacks entries that the other two had acknowledged.
 */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { openBackup } from '../../src/backup/backup-file.ts';
import { callWithRetry } from '../helpers/call-with-retry.ts';
import { carillon, type DevNode, spawnNode, until } from '../helpers/dev-node.ts';
import type { ApiClient } from '../helpers/fires.ts';
import { startNatsServer } from '../helpers/nats-server.ts';
import { assertDelivered, digestOf, drain, type Task } from './backlog.ts';
import { hasExpired, readPages } from './content.ts';
import { assertMatches, assertResponse } from './format-2-content.ts';
import { assertResults, assertTicks, type KilledLoad, startServers } from './killed-load.ts';
import { apiClientOf, unpack } from './unpack.ts';

type ByName<Value> = Readonly<Record<string, Value>>;
type Queue = (typeof QUEUES)[number];

interface Recording {
  /** By server: the last entry in its stored state, and the index and term of the last one in its log. */
  readonly positions: ByName<{ readonly applied: number; readonly last: number; readonly term: number }>;
  readonly ledger: Ledger;
}

/** What the producers and workers knew at the kill. Every payload is a different number. */
interface Ledger extends KilledLoad {
  /** The payloads of the acknowledged runs, by run ID, in the order of their responses. */
  readonly accepted: Readonly<Record<Queue, ByName<number>>>;
  /** The payloads of the requests in flight, which may or may not have created a run. */
  readonly unanswered: Readonly<Record<Queue, readonly number[]>>;
  /** Further runs of `load`, which are delayed by ten years. */
  readonly delayed: ByName<{ readonly payload: number; readonly begins_at: string }>;
  /** Runs of `load`, by deduplication key. */
  readonly keys: ByName<string>;
  /** The concurrency keys of the runs of `ordered`, by run ID. */
  readonly concurrency_keys: ByName<string>;
  /** The runs that a worker had received, and whose results were not acknowledged. */
  readonly running: readonly string[];
}

const QUEUES = ['load', 'ordered', 'worked', 'extract'] as const;
/** Each run of `extract` starts a workflow run, in which `publish` joins the other two. */
const STEPS = ['clean', 'enrich', 'publish'] as const;
const REFUSED = 125;

// Most of the time is spent waiting for the leases of the recorded workers to expire.
describe('data that was killed under load', { concurrency: 3 }, () => {
  for (const kind of ['cluster', 'killed'])
    for (const commit of ['5c8facfa', 'b9ba543a', '841d5fd0'])
      test(`${kind === 'cluster' ? 'a cluster' : 'a single server'} of ${commit} loses and repeats nothing`, async (t) => {
        const released = await unpack(`data-${commit}-${kind}`);
        const { positions, ledger } = released.content as unknown as Recording;
        const nats = await startNatsServer();
        t.after(() => nats.stop());
        if (kind === 'cluster') await migrateFromMostAdvanced(join(released.folder, commit), positions, nats.url);

        const servers = await startServers(released, nats.url);

        const api = apiClientOf(servers[0] as DevNode);
        await assertTicks(ledger, api);
        await api.call('POST', '/v1/jobs/tick/pause');
        await assertResults(ledger, api);
        await assertDelayedAndKeyed(ledger, servers[0] as DevNode);
        await assertWorkRunsOnce(ledger, api);
        // Hashes are compared at one index, so the schedule must add no entries.
        await api.call('POST', '/v1/jobs/tick/toggle');
        if (servers.length > 1) await assertSameHash(servers, released.folder);
        for (const server of servers) assert.equal((await server.stop()).code, 0);
      });
});

async function migrateFromMostAdvanced(
  folder: string,
  recorded: Recording['positions'],
  natsUrl: string,
): Promise<void> {
  const migrate = (name: string, ...args: string[]) => carillon(['migrate', '--data-dir', join(folder, name), ...args]);
  const [first = '', second = '', stale = ''] = Object.entries(recorded)
    .toSorted(([, left], [, right]) => right.term - left.term || right.last - left.last)
    .map(([name]) => name);
  const args = ['--node-name', stale, '--cluster', 'shop', '--cluster-key-file', join(folder, 'cluster.key')];
  args.push('--http-addr', '127.0.0.1:0', '--nats-url', natsUrl, '--bootstrap-expect', '3');
  const start = await (await spawnNode('server', { directory: join(folder, stale), args })).ended;
  assert.notEqual(start.code, 0);
  assert.match(start.error, /carillon migrate/);

  const positions: string[] = [];
  for (const [name, { term, last }] of Object.entries(recorded)) {
    positions.push((await migrate(name, '--position')).out.trim());
    assert.match(positions.at(-1) ?? '', new RegExp(`^${name}:${term}:${last}:`));
  }
  const refusal = await migrate(stale, ...positions);
  assert.equal(refusal.code, REFUSED, refusal.error);
  assert.match(refusal.error, new RegExp(`\\b${first}\\b`));

  const { code, out, error } = await migrate(first, '--json', ...positions);
  assert.equal(code, 0, error);
  for (const name of [second, stale]) {
    const followed = await migrate(name, '--follow', JSON.parse(out).follow);
    assert.equal(followed.code, 0, followed.error);
  }
}

async function assertDelayedAndKeyed({ delayed, keys }: Ledger, server: DevNode): Promise<void> {
  const api = apiClientOf(server);
  for (const [id, run] of Object.entries(delayed))
    if (!hasExpired({ [id]: run.begins_at }, id))
      await assertResponse(api, `/v1/runs/${id}`, { ...run, state: 'delayed' });
  for (const [key, id] of Object.entries(keys)) {
    const { body } = await callWithRetry(() => [server], 'POST', '/v1/jobs/load/run?wait=false', {
      body: { key },
      status: 202,
    });
    assertMatches(body, { repeated: true, run: { id } }, key);
  }
}

async function assertWorkRunsOnce(ledger: Ledger, api: ApiClient): Promise<void> {
  // These would fall due one day.
  for (const id of Object.keys(ledger.delayed)) await api.call('POST', `/v1/runs/${id}/stop`);
  for (const job of QUEUES) {
    const runs = await finishRuns(job, ledger, api);
    const [accepted, unanswered] = [ledger.accepted[job], ledger.unanswered[job]];
    assert.deepEqual(
      Object.keys(accepted).filter((id) => !runs.ids.includes(id)),
      [],
      `lost runs of ${job}`,
    );
    const others = runs.tasks.filter(({ run }) => !(run in accepted)).map(({ input }) => input);
    assert.ok(runs.ids.length <= Object.keys(accepted).length + unanswered.length, `additional runs of ${job}`);
    for (const input of others) assert.ok(unanswered.includes(input as number), `${job} got the payload ${input}`);
    const tasks = runs.tasks.filter(({ run }) => run in accepted);
    for (const { run, input } of tasks) assert.equal(input, accepted[run], run);
    if (job === 'ordered') assertOrder(tasks, ledger);
  }

  const roots = await readPages(api, '/v1/runs?job=extract&limit=1000');
  for (const job of STEPS) assert.equal((await finishRuns(job, ledger, api)).ids.length, roots.length, job);
  for (const { id } of roots) await assertResponse(api, `/v1/workflows/${id}?wait=10s`, { state: 'succeeded' });
}

/** Acts as the job's worker, and checks that it receives each unfinished run once, and no other. */
async function finishRuns(job: string, { results, running, delayed }: Ledger, api: ApiClient) {
  const list = async () =>
    (await readPages(api, `/v1/runs?job=${job}&view=activity&limit=1000`)).filter(({ id }) => !(String(id) in delayed));
  const runs = await list();
  const ids = runs.map(({ id }) => String(id));
  const finished = runs.filter(({ state }) => state === 'succeeded').map(({ id }) => String(id));
  // The result of a running attempt may have been stored without a response.
  assert.deepEqual(
    finished.filter((id) => !(id in results) && !running.includes(id)),
    [],
    `runs of ${job} that no worker has finished`,
  );

  const tasks = await drain(api, job, ids.length - finished.length, 100);

  assert.deepEqual([...finished, ...tasks.map(({ run }) => run)].sort(), ids.toSorted(), job);
  assert.deepEqual(
    (await list()).map(({ id, state }) => [id, state]).sort(),
    ids.map((id) => [id, 'succeeded']).sort(),
  );
  return { ids, tasks };
}

function assertOrder(tasks: readonly Task[], { accepted, concurrency_keys: keys }: Ledger): void {
  const runs = Object.entries(accepted.ordered).map(
    ([id, payload]) => [id, digestOf(payload), 1, keys[id] ?? null] as const,
  );
  assertDelivered({ runs, order: 'key', slots: 100 }, tasks);
}

/** Each server makes a backup from its own state. A backup adds an audit entry, so only some pairs meet at one index. */
async function assertSameHash(servers: readonly DevNode[], folder: string): Promise<void> {
  const headOf = async ({ url }: DevNode, index: number) => {
    const file = join(folder, `backup-${index}.jsonl.gz`);
    await writeFile(file, await (await fetch(`${url}/v1/backup`)).bytes());
    return (await openBackup(file)).head;
  };

  const compared = new Set<string>();
  const haveCompared = async () => {
    const heads = await Promise.all(servers.map(headOf));
    for (const [second, head] of heads.entries())
      for (const [first, other] of heads.slice(0, second).entries()) {
        if (other.index !== head.index) continue;
        assert.equal(head.rowHash, other.rowHash, `servers ${first} and ${second} at index ${head.index}`);
        compared.add(`${first} ${second}`);
      }
    // Any two pairs connect three servers.
    return compared.size >= 2 || undefined;
  };

  await until('all servers have been compared at one index', haveCompared, 90_000);
}
