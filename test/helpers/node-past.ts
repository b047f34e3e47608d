/** The past of `cluster-past.ts` on a real node. It is a separate file because the simulator is slow to load. */
import assert from 'node:assert/strict';
import { cp } from 'node:fs/promises';
import { join } from 'node:path';
import { readSpans } from '../../src/backup/archive/span.ts';
import { openFolderStore } from '../../src/backup/system-folder-store.ts';
import { callWithRetry } from './call-with-retry.ts';
import { type DevNode, type DevNodeOptions, startDevNode, temporaryDirectory, until } from './dev-node.ts';

type Options = Pick<DevNodeOptions, 'args' | 'environment'>;

const ARCHIVE_MS_MAX = 60_000;
/** Data directories by options, so that each past is built only once. */
const pasts = new Map<string, Promise<string>>();

/**
 * Starts a node that was restored from an earlier cluster, restarted and killed. With `--backup-continuous`, the
 * archive has a timeline for each of the two clusters. The past leaves only the deleted job `earlier`.
 */
export async function startNodeWithPast(options: Options = {}): Promise<DevNode> {
  const key = JSON.stringify(options);
  const past = pasts.get(key) ?? buildPast(options);
  pasts.set(key, past);
  const directory = await temporaryDirectory();
  await cp(await past, directory, { recursive: true });
  const node = await startDevNode({ ...options, directory });
  await untilTimelines(options, 2);
  return node;
}

async function buildPast(options: Options): Promise<string> {
  const backup = join(await temporaryDirectory(), 'earlier.jsonl.gz');
  const earlier = await startDevNode(options);
  await callWithRetry(() => [earlier], 'PUT', '/v1/queues/earlier', { body: {} });
  await callWithRetry(() => [earlier], 'DELETE', '/v1/jobs/earlier');
  await Promise.all([cli(earlier, 'backup', backup), untilTimelines(options, 1)]);
  await earlier.stop();
  const restored = await startDevNode(options);
  await cli(restored, 'restore', backup);
  await restored.stop();
  const restarted = await startDevNode({ ...options, directory: restored.directory });
  await callWithRetry(() => [restarted], 'GET', '/readyz');
  await restarted.stop('SIGKILL');
  return restarted.directory;
}

async function untilTimelines({ args = [] }: Options, count: number): Promise<void> {
  if (!args.includes('--backup-continuous')) return;
  const store = openFolderStore(args[args.indexOf('--backup-dir') + 1] ?? assert.fail());
  const hasStarted = async () => (await readSpans(store)).length === count || undefined;
  await until(`the archive has ${count} timelines`, hasStarted, ARCHIVE_MS_MAX);
}

async function cli(node: DevNode, ...words: readonly string[]): Promise<void> {
  const { code, error } = await node.cli(...words);
  assert.equal(code, 0, error);
}
