/** Streams and consumers that change while Carillon cannot see them. The cases of a setting share their outages. */
import assert from 'node:assert/strict';
import { cp, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { jetstreamManager, type StreamConfig } from '@nats-io/jetstream';
import { connect, nanos } from 'nats';
import { startDevNode, temporaryDirectory } from '../helpers/dev-node.ts';
import { startNatsProxy } from '../helpers/nats-proxy.ts';
import { bundledNatsServer, findNatsServer, startNatsServer } from '../helpers/nats-server.ts';
import { eventually, meetingPoint, numbers, type StreamJob, streamJob, widenFilter } from '../helpers/stream-job.ts';

interface Steps {
  add(config?: Partial<StreamConfig>): Promise<unknown>;
  /** Copies the stream's files. */
  backUp(): Promise<void>;
  /** Starts the outage, and optionally puts the copy back. */
  cut(from?: 'copy'): Promise<void>;
  reconnect(): Promise<void>;
}

const CASES: Record<string, (job: StreamJob, steps: Steps) => Promise<void>> = {};

/** Returns once the reader has seen the setting. */
async function setThreshold(job: StreamJob, ms: number): Promise<void> {
  await job.manager.consumers.update(job.name, (await job.consumer())?.name ?? '', { inactive_threshold: nanos(ms) });
  await job.put({ nats_subjects: [`${job.name}.*`], retries: 1 });
  await job.publish('eu', 'b');
  await job.ran('a', 'b');
}

CASES["the empty remainder of a work queue's range is not reported as gone"] = async (job, steps) => {
  await steps.add({ retention: 'workqueue' });
  await widenFilter(job);
  await job.post('ranges/run?range=1-1');
  await job.ran('a', 'old');
  await job.hasRanges('2-2 filter-changed open');

  await job.post('ranges/run?range=all');

  await job.hasRanges();
};

CASES["a second widening does not hide what NATS has pruned from a work queue's range"] = async (job, steps) => {
  await steps.add({ retention: 'workqueue' });
  await job.publish('eu.fr', 'old');
  await job.publish('us.ny', 'kept');
  await job.publish('eu.de', 'a');
  await job.filter('eu.de');
  await job.acknowledged(3);
  await job.filter('eu.*');
  await job.hasRanges('1-3 filter-changed open');
  await steps.cut();
  const isStored = (await job.manager.streams.getMessage(job.name, { seq: 1 })) !== null;
  await steps.reconnect();

  await job.filter('*.*');
  await eventually(`${job.name}.*.*`, async () => (await job.consumer())?.config.filter_subject);
  await job.publish('us.ny', 'new');
  await job.ran('a', 'new');
  await job.post('ranges/run?range=all');

  await job.ran('a', 'new', ...(isStored ? ['old'] : []), 'kept');
  await job.hasRanges(...(isStored ? [] : ['1-3 filter-changed gone']));
};

for (const retention of ['limits', 'workqueue'] as const) {
  for (const consumer of ['with', 'without'])
    for (const count of [2, 15])
      CASES[`${count} new messages run after a restore ${consumer} the consumer (${retention})`] = async (
        job,
        steps,
      ) => {
        await steps.add({ retention });
        await job.publish('eu', '1', '2', '3');
        if (consumer === 'with') await job.put().then(() => job.acknowledged(3));
        await steps.backUp();
        await job.put();
        await job.publish('eu', ...numbers(4, 13));
        await job.ran(...numbers(1, 13));

        await steps.cut('copy');
        await job.publish('eu', ...numbers(14, 13 + count));
        await steps.reconnect();

        await job.ran(...numbers(1, 13 + count));
        await job.put({ retries: 1 });
        await job.publish('eu', 'last');
        await job.ran(...numbers(1, 13 + count), 'last');
        await job.hasRanges('14-14 unknown gone');
      };

  CASES[`a recreated stream runs, and its unread end is recorded (${retention})`] = async (job, steps) => {
    await steps.add({ retention });
    await job.publish('eu', '1');
    await job.put();
    await job.ran('1');

    await steps.cut();
    await job.publish('eu', 'unread');
    await job.manager.streams.delete(job.name);
    await steps.add({ retention });
    await job.publish('eu', '2', '3', '4');
    await steps.reconnect();

    await job.ran('1', '2', '3', '4');
    await job.hasRanges('2-2 unknown gone');
  };

  CASES[`a removed cursor message is no sign of a restore (${retention})`] = async (job, steps) => {
    await steps.add({ retention });
    await job.publish('us', 'other');
    await job.publish('eu', '2');
    await job.filter('eu');
    await job.acknowledged(2);

    await steps.cut();
    await job.manager.streams.purge(job.name, { filter: `${job.name}.eu` });
    await job.deleteConsumer();
    await job.publish('eu', '3');
    await steps.reconnect();

    await job.ran('2', '3');
    assert.deepEqual(await job.ranges(), []);
  };

  CASES[`an expired consumer leaves the ranges open, and they run or are reported as gone (${retention})`] = async (
    job,
    steps,
  ) => {
    await steps.add({ retention });
    await widenFilter(job);
    await steps.backUp();
    await setThreshold(job, 8_000);

    await steps.cut();
    await eventually(undefined, job.consumer);
    await job.publish('eu', 'c');
    // From 2.15.4, NATS removes it from a work queue when it restarts.
    const isStored = (await job.manager.streams.getMessage(job.name, { seq: 1 })) !== null;
    assert.ok(isStored || retention === 'workqueue');
    await steps.reconnect();

    await job.ran('a', 'b', 'c');
    await job.hasRanges('1-2 filter-changed open');
    await job.post('ranges/run?range=all');
    if (isStored) await job.ran('a', 'b', 'c', 'old');
    else await job.hasRanges('1-2 filter-changed gone');
  };
}

CASES['a consumer that is deleted before it can have expired runs the ranges'] = async (job, steps) => {
  await steps.add();
  await widenFilter(job);
  await setThreshold(job, 3_600_000);

  await steps.cut();
  await job.deleteConsumer();
  await steps.reconnect();

  await job.ran('a', 'b', 'old');
};

CASES['a restore leaves the ranges open, and records new messages that are already gone'] = async (job, steps) => {
  await steps.add();
  await widenFilter(job);
  await steps.backUp();
  await job.publish('eu', 'b', 'c');
  await job.ran('a', 'b', 'c');

  await steps.cut('copy');
  await job.deleteConsumer();
  await job.publish('eu', 'deleted', 'd');
  await job.manager.streams.deleteMessage(job.name, 3);
  await steps.reconnect();

  await job.ran('a', 'b', 'c', 'd');
  await job.hasRanges('1-2 filter-changed open', '3-3 unknown gone', '5-5 unknown gone');
};

for (const [title, retention, added, lost] of [
  ['has lost none of its acknowledged messages', 'interest', [], []],
  ['runs a new message, and has lost no earlier one', 'interest', ['new'], []],
  ['records only the new message that was purged', 'limits', ['new'], ['purged']],
] as const)
  CASES[`an empty stream that is restored with its consumer ${title}`] = async (job, steps) => {
    await steps.add({ retention });
    await job.put();
    await job.isPulling();
    await job.publish('eu', '1', '2', '3');
    await job.acknowledged(3);
    if (retention === 'limits') await job.manager.streams.purge(job.name);
    await steps.backUp();
    await job.publish('eu', '4', '5', '6');
    await job.ran(...numbers(1, 6));

    await steps.cut('copy');
    await job.publish('eu', ...lost);
    if (lost.length > 0) await job.manager.streams.purge(job.name);
    await job.publish('eu', ...added);
    await steps.reconnect();

    await job.ran(...numbers(1, 6), ...added);
    await job.hasRanges(...lost.map(() => '4-4 unknown gone'), '7-7 unknown gone');
  };

const RESTART_CASES: typeof CASES = {
  async 'the messages of an older stream with the same name are unknown'(job, steps) {
    await steps.add();
    await job.publish('eu', '1', '2', '3');
    await steps.backUp();
    await job.manager.streams.delete(job.name);
    await steps.add();
    await job.publish('eu', 'a', 'b');
    await job.put();
    await job.ran('a', 'b');

    await steps.cut('copy');
    await steps.reconnect();

    await job.hasRanges('1-3 unknown open');
    await job.ran('a', 'b');
    await job.post('ranges/run?range=all');
    await job.ran('a', 'b', '1', '2', '3');
  },

  async 'a copy that replaces an empty recreated stream repeats nothing'(job, steps) {
    await steps.add();
    await job.publish('eu', '1', '2');
    await job.put();
    await job.acknowledged(2);
    await steps.backUp();
    await job.manager.streams.delete(job.name);
    await steps.add();
    await job.isPulling();

    await steps.cut('copy');
    await job.deleteConsumer();
    await job.publish('eu', '3');
    await steps.reconnect();

    await job.ran('1', '2', '3');
  },
};

for (const first of [1, 4])
  RESTART_CASES[`a copy from message ${first} on that replaces a recreated stream repeats nothing`] = async (
    job,
    steps,
  ) => {
    await steps.add();
    await job.publish('eu', ...numbers(1, 5));
    await job.put();
    await job.acknowledged(5);
    await job.manager.streams.purge(job.name, { keep: 6 - first });
    await steps.backUp();
    await job.manager.streams.delete(job.name);
    await steps.add();
    await job.publish('eu', 'a', 'b');
    await job.ran(...numbers(1, 5), 'a', 'b');

    await steps.cut('copy');
    await job.deleteConsumer();
    await job.publish('eu', 'new');
    await steps.reconnect();

    await job.ran(...numbers(1, 5), 'a', 'b', 'new');
    const open = (await job.ranges()).filter(({ state }) => state === 'open');
    assert.deepEqual(
      open.map((range) => [range.first, range.last, range.reason]),
      [[first, 5, 'unknown']],
    );
  };

/** Unless the node stays up, it restarts, and so knows as little as a new leader. */
async function tryCases(t: TestContext, binary: string, staysUp: boolean): Promise<void> {
  const directory = await temporaryDirectory();
  const [streams, copies] = [join(directory, 'jetstream/$G/streams'), join(directory, 'copies')];
  const config = `jetstream { store_dir: "${directory}" }`;
  let nats = await startNatsServer({ binary, config });
  const { port, token } = nats;
  const proxy = await startNatsProxy(nats);
  const options = { args: ['--jetstream-url', proxy.url] };
  let node = await startDevNode(options);
  const client = await connect({ port, token, maxReconnectAttempts: -1, reconnectTimeWait: 100 });
  const manager = await jetstreamManager(client, { timeout: 60_000 });
  t.after(() => Promise.all([client.close(), node.stop(), nats.stop(), proxy.close()]));
  const whileStopped = async (action: () => Promise<void>): Promise<void> => {
    await nats.stop();
    await action();
    nats = await startNatsServer({ binary, config, port, token });
    await eventually(true, () =>
      client.flush().then(
        () => true,
        () => false,
      ),
    );
  };
  const restored: string[] = [];
  const backUp = meetingPoint(() => whileStopped(() => cp(streams, copies, { recursive: true })));
  const cut = meetingPoint(async () => {
    proxy.cut();
    if (!staysUp) await node.stop();
    await whileStopped(async () => {
      for (const name of restored) {
        await rm(join(streams, name), { recursive: true });
        await cp(join(copies, name), join(streams, name), { recursive: true });
      }
    });
  });
  const reconnect = meetingPoint(async () => {
    proxy.restore();
    if (!staysUp) node = await startDevNode({ ...options, directory: node.directory });
  });

  const tests = Object.entries({ ...CASES, ...(!staysUp && RESTART_CASES) }).map(([title, run], index) => {
    const name = `case-${index}`;
    const job = streamJob(name, manager, node, directory);
    for (const point of [backUp, cut, reconnect]) point.expect(name);
    const steps: Steps = {
      add: (fields) => manager.streams.add({ name, subjects: [`${name}.>`], ...fields }),
      backUp: () => backUp.reach(name),
      async cut(from) {
        if (from === 'copy') restored.push(name);
        await backUp.reach(name);
        await cut.reach(name);
      },
      async reconnect() {
        await steps.cut();
        await reconnect.reach(name);
        job.server = node;
      },
    };
    return t.test(title, () => run(job, steps).finally(steps.reconnect));
  });
  await Promise.all(tests);
  await t.test('identities are stored', async () => {
    const file = join(directory, 'backup.gz');

    assert.equal((await node.cli('backup', file)).code, 0);

    const rows = gunzipSync(await readFile(file)).toString();
    assert.deepEqual(
      ['streamLedger', 'accepted', 'observed'].map((field) => rows.includes(`"${field}":{`)),
      [true, true, true],
    );
  });
}

describe('stream recovery', { concurrency: true }, () => {
  const options = { concurrency: true };
  test('with the packaged NATS', options, async (t) => tryCases(t, await bundledNatsServer(), false));
  test('with the installed NATS, and a node that stays up', options, async (t) =>
    tryCases(t, await findNatsServer(), true),
  );
});
