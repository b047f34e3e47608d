/**
 * The replay of a day of light traffic from MinIO, over HTTPS and with a round trip of 20 ms. To save the day, a node
 * archives its runs to a folder, and that log is cut into one segment per entry.
 */
import { execFile } from 'node:child_process';
import { once, setMaxListeners } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { type AddressInfo, connect as connectTcp, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { promisify } from 'node:util';
import { packSegment } from '../src/backup/archive/segment.ts';
import { chooseSpan, readSpans, type Span } from '../src/backup/archive/span.ts';
import { baseName, download, segmentName, Timeline } from '../src/backup/archive/timeline.ts';
import { openStore } from '../src/backup/system-backup-location.ts';
import { openS3Store } from '../src/backup/system-s3-store.ts';
import { connect } from '../src/client/connect.ts';
import { clusterHash, encodeBlock } from '../src/raft/model/log-record.ts';
import { makeCertificates } from '../test/helpers/certificates.ts';
import { startTlsFront } from '../test/helpers/tls-terminator.ts';
import { type Figure, type Target, target } from './figure.ts';
import { type BenchContext, type NodeProcess, pause } from './harness.ts';
import { carillon } from './node.ts';

const BENCHMARK = 'archive-s3';
const LABEL = 'replayed segments';
const BUCKET = 'backups';
const ONE_WAY_MS = 10;
const SEGMENTS_PER_FOLDER = 1_000;
const PARALLEL_UPLOADS = 16;
/** Lets the base backup finish before the load, and the last segment after it. */
const SETTLE_MS = 5_000;

/** 28,800 segments in ten minutes. */
export const ARCHIVE_S3_TARGETS: readonly Target[] = [target(BENCHMARK, LABEL, 'perSecond', 'at least', 48)];

export async function archiveS3({ scale, progress, startNode }: BenchContext): Promise<Figure[]> {
  if (startNode === null) return [];
  // Loaded here, because its cleanup hook makes `node:test` print a report, which other benchmarks must not.
  const { startMinio } = await import('../test/brokers/s3-servers.ts');
  const s3 = await startMinio(BUCKET);
  const directory = await mkdtemp(join(tmpdir(), 'carillon-bench-archive-'));
  try {
    progress.step('archive-s3: load');
    const node = await startNode({ args: ['--backup-dir', directory, '--backup-continuous'] });
    await enqueue(node, scale.archivedSegments).finally(() => node.close());
    progress.step('archive-s3: upload');
    const span = chooseSpan(await readSpans(openStore(directory)), {});
    const count = await upload(span, new Timeline(openS3Store(`s3://${BUCKET}`, s3.variables), span.timeline.name));
    if (count < scale.archivedSegments) throw new Error(`the load produced only ${count} segments`);
    await makeCertificates(directory, 'IP:127.0.0.1');
    const tlsPort = await startTlsFront(directory, Number(new URL(s3.variables['AWS_ENDPOINT_URL'] ?? '').port));
    const env = {
      ...process.env,
      ...s3.variables,
      AWS_ENDPOINT_URL_S3: `https://127.0.0.1:${await startDelay(tlsPort)}`,
      NODE_EXTRA_CA_CERTS: join(directory, 'ca.crt'),
    };
    progress.step('archive-s3: replay');
    const [program = '', ...args] = carillon();
    const startedMs = performance.now();
    const shown = await promisify(execFile)(program, [...args, 'backup', 'show', `s3://${BUCKET}`, '--json'], { env });
    const maxMs = performance.now() - startedMs;
    if (JSON.parse(shown.stdout).index !== span.lastIndex) throw new Error('the replay did not reach the last entry');
    return [{ benchmark: BENCHMARK, label: LABEL, measures: { count, maxMs, perSecond: (1_000 * count) / maxMs } }];
  } finally {
    await s3.stop();
    await rm(directory, { recursive: true, force: true, maxRetries: 5 });
  }
}

/** One at a time, so that each run has an entry of its own. */
async function enqueue({ urls }: NodeProcess, runs: number): Promise<void> {
  const client = await connect([...urls], { note: () => {} });
  try {
    const queue = await client.queue('mail');
    await pause(SETTLE_MS);
    for (let customer = 0; customer < runs; customer += 1) await queue.enqueue({ customer });
    await pause(SETTLE_MS);
  } finally {
    await client.close();
  }
}

/** Copies the oldest base backup and the log after it. Returns the number of segments. */
async function upload({ timeline, bases: [base] }: Span, copy: Timeline): Promise<number> {
  if (base === undefined) throw new Error('the archive has no base backup');
  const { signal } = new AbortController();
  setMaxListeners(0, signal);
  await copy.baseStore.put(baseName(base), base.store.read(base.name), signal);
  const uploads: (() => Promise<unknown>)[] = [];
  for (const file of await timeline.lastSegments()) {
    const segment = await timeline.unpack(file, await download(file));
    if (segment === undefined) throw new Error(`${file.name} is damaged`);
    for (const [at, entry] of segment.entries.entries()) {
      const { index } = entry;
      if (index <= base.index) continue;
      const chainBefore = segment.entries[at - 1]?.chain ?? segment.chainBefore;
      const block = encodeBlock(clusterHash(timeline.name.uuid), chainBefore, [entry]);
      const folder = copy.folder(index - ((index - base.index - 1) % SEGMENTS_PER_FOLDER));
      uploads.push(async () =>
        folder.put(segmentName(index, index), Readable.from([await packSegment(segment, [block])]), signal),
      );
    }
  }
  await Readable.from(uploads)
    .map((start) => start(), { concurrency: PARALLEL_UPLOADS })
    .toArray();
  return uploads.length;
}

/** Starts a TCP proxy that delays both directions, and returns its port. It does not keep the process alive. */
async function startDelay(port: number): Promise<number> {
  const forward = (from: Socket, to: Socket): void => {
    from.setNoDelay().unref();
    from.on('data', (chunk) => setTimeout(() => to.write(chunk), ONE_WAY_MS));
    from.on('close', () => setTimeout(() => to.end(), ONE_WAY_MS));
    from.on('error', () => to.destroy());
  };
  const server = createServer((client) => {
    const upstream = connectTcp(port, '127.0.0.1');
    forward(client, upstream);
    forward(upstream, client);
  });
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return (server.address() as AddressInfo).port;
}
