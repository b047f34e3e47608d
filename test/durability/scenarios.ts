/** Drives real servers under strace. Syncs are delayed, so that anything that does not wait for one overtakes it. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { callWithRetry } from '../helpers/call-with-retry.ts';
import { Cluster } from '../helpers/cluster.ts';
import { MAIN, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { buildMutant } from '../helpers/mutant-build.ts';
import { type History, historyOf } from './history.ts';
import { parseTrace, straceCommand } from './strace.ts';

interface AcknowledgedWrite {
  /** A unique text in its log entry. */
  readonly marker: string;
  readonly responseBody: string;
}

export interface Recording {
  readonly servers: readonly History[];
  readonly writes: readonly AcknowledgedWrite[];
}

/** By server and system call. The log is written with `pwrite64`, the ballot synced with `fsync`, and the state with `fdatasync`. */
type DelaysMs = Readonly<Record<string, Readonly<Record<string, number>>>>;
type Workload = (cluster: Cluster, write: (server: string) => Promise<void>) => Promise<void>;

const WAIT_MS_MAX = 120_000;

/** Three unmodified servers. The one with a slow log both leads and follows, first with all servers up, then with a bare quorum. */
export function recordCluster(): Promise<Recording> {
  return record(MAIN, { s1: { pwrite64: 120, fsync: 140 }, s2: {}, s3: {} }, async (cluster, write) => {
    const writeUnder = async (...leaders: string[]): Promise<void> => {
      for (const leader of leaders) {
        await transferTo(cluster, leader);
        await write(leader);
        await Promise.all([write('s1'), write('s2')]);
      }
    };
    await writeUnder('s2', 's1');
    await cluster.stop('s3', 'SIGKILL');
    await writeUnder('s2', 's1');
  });
}

/** One server with a slow state store. It has tiny segments and keeps no entries for followers, which would hide an early truncation. */
export async function recordCompaction(): Promise<Recording> {
  const build = await buildMutant(
    { file: 'raft/snapshot/snapshots.js', from: /const KEEP_ENTRIES = .*/, to: 'const KEEP_ENTRIES = 0;' },
    { file: 'store/system-journal.js', from: /const SEGMENT_BYTES = .*/, to: 'const SEGMENT_BYTES = 2048;' },
  );
  return record(join(build, 'main.js'), { s1: { fdatasync: 60 } }, async (cluster, write) => {
    for (let round = 0; round < 12; round += 1) {
      await write('s1');
      // A list waits until the state is on disk.
      await cluster.call('GET', '/v1/jobs');
    }
  });
}

async function record(main: string, delaysMs: DelaysMs, workload: Workload): Promise<Recording> {
  const names = Object.keys(delaysMs);
  const [traces, cluster] = [await temporaryDirectory(), await Cluster.create({ expect: names.length })];
  const writes: AcknowledgedWrite[] = [];
  const post = async (
    server: string,
    path: string,
    status: number,
    bodyWith: (marker: string) => object,
  ): Promise<string> => {
    const marker = randomUUID();
    const node = cluster.servers.get(server) ?? assert.fail(`${server} is down`);
    const { text } = await callWithRetry(() => [node], 'POST', path, { status, body: bodyWith(marker) });
    writes.push({ marker, responseBody: text });
    return marker;
  };
  try {
    const starts: Promise<unknown>[] = [];
    for (const [name, delays] of Object.entries(delaysMs)) {
      cluster.command = [...straceCommand(join(traces, name), delays), process.execPath, main];
      const { up } = await cluster.spawn('server', name);
      starts.push(up.then((server) => cluster.servers.set(name, server)));
    }
    await Promise.all(starts);
    await cluster.untilNewestLevel();
    await workload(cluster, async (server) => {
      const job = await post(server, '/v1/jobs', 201, (name) => ({ name, schedule: '@manually', executor: 'worker' }));
      await post(server, `/v1/jobs/${job}/run`, 202, (key) => ({ key, delay: '1h' }));
    });
    // Once a server responds again, strace has logged its earlier responses.
    for (const server of cluster.servers.values()) await server.call('GET', '/livez');
  } finally {
    await cluster.close();
  }
  const read = async (name: string): Promise<History> =>
    historyOf(name, parseTrace(await readFile(join(traces, name), 'latin1')), await cluster.directoryOf(name));
  return { servers: await Promise.all(names.map(read)), writes };
}

async function transferTo(cluster: Cluster, leader: string): Promise<void> {
  const probe = async (): Promise<true | undefined> => {
    if ((await cluster.leader()) === leader) return true;
    await cluster.anyServer.call('POST', `/v1/cluster/transfer?to=${leader}`);
    return undefined;
  };
  await until(`${leader} leads`, probe, WAIT_MS_MAX);
}
