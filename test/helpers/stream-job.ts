/** A job that reads a JetStream stream, on a real node. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { JetStreamManager } from '@nats-io/jetstream';
import type { StreamRanges } from '../../src/api/streams/schemas.ts';
import { type DevNode, until } from './dev-node.ts';

/** Many tests poll one node at the same time. */
const POLL_MS = 200;

export type StreamJob = ReturnType<typeof streamJob>;

export const numbers = (first: number, last: number) =>
  Array.from({ length: last - first + 1 }, (_, at) => `${first + at}`);

export async function eventually(expected: unknown, read: () => Promise<unknown>): Promise<void> {
  let actual: unknown;
  const matches = async (): Promise<true | undefined> => {
    actual = await read();
    return (
      (expected instanceof RegExp ? expected.test(String(actual)) : `${actual}` === `${expected}`) ||
      pause(POLL_MS, undefined)
    );
  };
  await until(`${expected}`, matches, 90_000).catch((error: Error) => assert.fail(`${error.message}; got ${actual}`));
}

/** The stream has the job's name. Each run appends its payload to a file in `directory`. */
export function streamJob(name: string, manager: JetStreamManager, server: DevNode, directory: string) {
  const file = join(directory, `${name}.out`);
  const job = {
    name,
    manager,
    server,
    get: async (path: string) => (await job.server.call('GET', path)).text,
    post: (path: string) => job.server.call('POST', `/v1/jobs/${name}/${path}`, { body: {} }),
    why: () => job.get(`/v1/jobs/${name}/why`),
    attention: () => job.get(`/v1/attention?job=${name}`),
    consumer: async () => (await manager.consumers.list(name).next())[0],
    deleteConsumer: async () => manager.consumers.delete(name, (await job.consumer())?.name ?? ''),
    lines: async () => (await readFile(file, 'utf8').catch(() => '')).split('\n').slice(0, -1),
    ran: (...lines: string[]): Promise<void> =>
      eventually(lines, job.lines).catch(async ({ message }: Error) => assert.fail(`${message}; ${await job.why()}`)),
    /** Includes runs that have not started. */
    runCount: async (): Promise<number> => JSON.parse(await job.get(`/v1/runs?job=${name}`)).items.length,
    acknowledged: (sequence: number) => eventually(sequence, async () => (await job.consumer())?.ack_floor.stream_seq),
    isPulling: () => eventually(1, async () => (await job.consumer())?.num_waiting),
    ranges: async () => (JSON.parse(await job.get(`/v1/jobs/${name}/ranges`)) as StreamRanges).items,
    hasRanges: (...expected: string[]) =>
      eventually(expected, async () =>
        (await job.ranges()).map(({ first, last, reason, state }) => `${first}-${last} ${reason} ${state}`),
      ),
    async put(fields: object = {}) {
      const body = { name, nats_stream: name, concurrency: 'queue', command: `echo "$(cat)" >> ${file}`, ...fields };
      const { status, text } = await job.server.call('POST', '/v1/jobs', { body });
      assert.ok(status < 300, text);
    },
    filter: (word: string) => job.put({ nats_subjects: [`${name}.${word}`] }),
    async publish(word: string, ...payloads: readonly (string | Uint8Array)[]) {
      for (const payload of payloads) await manager.jetstream().publish(`${name}.${word}`, payload);
    },
  };
  return job;
}

/** Leaves `old` in the range 1-2. */
export async function widenFilter(job: StreamJob): Promise<void> {
  await job.publish('us', 'old');
  await job.publish('eu', 'a');
  await job.filter('eu');
  await job.acknowledged(2);
  await job.filter('*');
  await job.hasRanges('1-2 filter-changed open');
}

export interface MeetingPoint {
  expect(name: string): void;
  /** Resolves once all expected tests have called it, and the action is done. A test that fails must still call it. */
  reach(name: string): Promise<void>;
}

/** Lets concurrent tests share one slow action, such as an outage. */
export function meetingPoint(action: () => void | Promise<void>): MeetingPoint {
  const expected = new Set<string>();
  let release = (): void => {};
  const done = new Promise<void>((resolve) => {
    release = resolve;
  }).then(action);
  return {
    expect: (name) => void expected.add(name),
    reach(name) {
      expected.delete(name);
      if (expected.size === 0) release();
      return done;
    },
  };
}
