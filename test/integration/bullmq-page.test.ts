/** Runs the example and the other equivalents of the BullMQ migration guide. `test/migration` runs its compared rows. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { type Connection, connect, type Queue, type Worker } from '../../src/client/connect.ts';
import { startDevNode } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';

const PAGE = await readFile(join(projectRoot(), 'docs', 'migrate.md'), 'utf8');
const DOCUMENTED_URL = 'http://127.0.0.1:8080';
const TYPE_ARGUMENTS = /(?<=\.queue)<.*>(?=\()/;
const AsyncFunction = (async () => {}).constructor as new (...names: string[]) => (...values: unknown[]) => unknown;

const node = await startDevNode({});

test('the example and the API calls in the guide for BullMQ users work', { timeout: 120_000 }, async () => {
  const [, example = ''] = /^```ts\nimport \{ connect \} from '@carillon\/client';\n([\s\S]*?)^```/m.exec(PAGE) ?? [];
  const calls = [
    ...PAGE.slice(PAGE.indexOf('### Other equivalents')).matchAll(
      /`(\(?(?:await )?(?:carillon|queue)\.(?!events)[^`]*)`/g,
    ),
  ].map(([, call = '']) => call);
  assert.ok(calls.length >= 9, calls.join('\n'));

  const program = example.replace(DOCUMENTED_URL, node.url).replace(TYPE_ARGUMENTS, '');
  const run = new AsyncFunction('connect', `${program}\nreturn { carillon, queue, worker };`);
  const { carillon, queue, worker } = (await run(connect)) as { carillon: Connection; queue: Queue; worker: Worker };
  try {
    for (const call of calls) {
      const response = await new AsyncFunction('carillon', 'queue', `return ${call}`)(carillon, queue);
      if (call.includes('.run(')) assert.ok(response, 'the worker returns a result');
    }
  } finally {
    await worker.close();
    await carillon.close();
  }
});

test("the guide's equivalent of jobId deduplicates, and accepts the key again after a cancellation", async (context) => {
  const carillon = await connect(node.url);
  context.after(() => carillon.close());
  const queue = await carillon.queue('unique');
  const [, options] = /^\| a job ID \|[^|]*\| `([^`]*)`/m.exec(PAGE) ?? [];
  const enqueue = () =>
    new AsyncFunction('queue', `return queue.enqueue(1, ${options})`)(queue) as ReturnType<Queue['enqueue']>;
  const first = await enqueue();
  assert.equal(await enqueue(), first);

  await queue.cancel(first);

  assert.notEqual(await enqueue(), first);
});

test('a key that key_for reserves beyond a cancellation can be reused with replace', async (context) => {
  const carillon = await connect(node.url);
  context.after(() => carillon.close());
  const queue = await carillon.queue('reserved');
  const options = { key: 'c7', key_for: '1d' } as const;
  const first = await queue.enqueue(1, options);
  await queue.cancel(first);
  assert.equal(await queue.enqueue(2, options), first);

  const replacement = await queue.enqueue(3, { ...options, on_same_key: 'replace' });

  assert.notEqual(replacement, first);
  assert.equal(await queue.enqueue(4, options), replacement);
});
