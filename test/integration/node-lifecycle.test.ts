import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { test } from 'node:test';
import { openLevelStorage } from '../../src/store/level-storage.ts';
import { readSegment } from '../../src/store/segment-replay.ts';
import {
  carillon,
  MAIN_COMMAND,
  type ProcessResult,
  startDevNode,
  temporaryDirectory,
  until,
} from '../helpers/dev-node.ts';
import { createGate, createMarker } from '../helpers/marker.ts';

/** The documented exit codes of a node that fails to start. */
const INVALID_SETTINGS = 2;
const ADDRESS_IN_USE = 3;
const FOREIGN_DIRECTORY = 4;
const NEWER_DIRECTORY = 5;
const DIRECTORY_UNUSABLE = 6;
const STOP_MS_MAX = 10_000;

test('start-up fails if the port is in use, and leaves the directory usable', async () => {
  const directory = await temporaryDirectory();
  const server = createServer().listen(0, '127.0.0.1');
  await new Promise((resolve) => server.once('listening', resolve));
  const { port } = server.address() as { port: number };

  const refused = await dev('--data-dir', directory, '--http-addr', `127.0.0.1:${port}`);
  server.close();
  const node = await startDevNode({ directory });
  await node.stop();

  assertRefused(refused, ADDRESS_IN_USE, new RegExp(`127\\.0\\.0\\.1:${port} is in use.*--http-addr`));
});

test('a directory of another node, another cluster or a newer format is refused and left as it is', async () => {
  const directory = await temporaryDirectory();
  await (await startDevNode({ directory })).stop();
  const file = join(directory, 'node.json');
  const identity = await readFile(file, 'utf8');

  const otherNode = await dev('--data-dir', directory, '--node-name', 'second');
  const otherCluster = await dev('--data-dir', directory, '--cluster', 'prod');
  const untouched = await readFile(file, 'utf8');
  await writeFile(file, identity.replace(/"format": [0-9]+/, '"format": 99'));
  const newer = await dev('--data-dir', directory);
  await writeFile(file, identity);
  const again = await startDevNode({ directory });
  await again.stop();

  assertRefused(otherNode, FOREIGN_DIRECTORY, /data directory of node dev, not second/);
  assertRefused(otherCluster, FOREIGN_DIRECTORY, /data directory of cluster dev, not prod/);
  assertRefused(newer, NEWER_DIRECTORY, /newer version \(format 99/);
  assert.equal(untouched, identity);
});

test('a data path that is not a directory, not writable or corrupt is rejected', async () => {
  const directory = await temporaryDirectory();
  const file = join(directory, 'file');
  await writeFile(file, '');
  const torn = join(directory, 'torn');
  await mkdir(torn);
  await writeFile(join(torn, 'node.json'), '{"format":');

  // Root may write anywhere but below /proc.
  const paths = [file, join(file, 'data'), '/proc/carillon'];
  const refused = await Promise.all(paths.map((path) => dev('--data-dir', path)));
  const corrupted = await dev('--data-dir', torn);

  for (const result of refused) assertRefused(result, DIRECTORY_UNUSABLE, /data directory \//);
  assertRefused(corrupted, DIRECTORY_UNUSABLE, /torn\/node\.json is not understood\. Restore it/);
});

test('a data directory is refused if its Raft log is missing or was written by an incompatible earlier build', async () => {
  const [lostLogDir, oldLogDir] = [await temporaryDirectory(), await temporaryDirectory()];
  await (await startDevNode({ directory: lostLogDir })).stop();
  for (const name of ['log.journal', 'ballot']) await rm(join(lostLogDir, name), { recursive: true });
  await (await openLevelStorage(join(oldLogDir, 'log'))).close();

  const withoutLog = await dev('--data-dir', lostLogDir);
  const again = await dev('--data-dir', lostLogDir);
  const withoutIdentity = await dev('--data-dir', oldLogDir);
  await writeFile(join(oldLogDir, 'node.json'), await readFile(join(lostLogDir, 'node.json')));
  const withOldLog = await dev('--data-dir', oldLogDir);

  for (const result of [withoutLog, again]) {
    assertRefused(result, DIRECTORY_UNUSABLE, /has lost its log and its ballot.*restore the whole directory/);
  }
  assertRefused(withoutIdentity, DIRECTORY_UNUSABLE, /has data \(log\) but no node\.json/);
  assertRefused(withOldLog, DIRECTORY_UNUSABLE, /log was written by an earlier build/);
});

test('a directory with an unreadable log is rejected as unusable, with or without its ballot (term and vote) file', async () => {
  const directory = await temporaryDirectory();
  await (await startDevNode({ directory })).stop();
  const journal = join(directory, 'log.journal');
  const segments = async () => (await readdir(journal)).map((name) => join(journal, name));

  await corrupt(await segments());
  const withBallot = await dev('--data-dir', directory);
  await corrupt([...(await segments()), join(directory, 'ballot')]);
  const withoutBallot = await dev('--data-dir', directory);

  assertRefused(
    withBallot,
    DIRECTORY_UNUSABLE,
    /only voter, so no other has the lost data: .*move the data directory aside.*carillon restore/,
  );
  assertRefused(
    withoutBallot,
    DIRECTORY_UNUSABLE,
    /the ballot file cannot be read.* this server must not vote: replace it/,
  );
});

test('a single server with an unreadable log is told to recover, which keeps its delayed runs', async () => {
  const first = await startDevNode();
  const { directory } = first;
  await first.call('PUT', '/v1/queues/mail', { body: {} });
  await first.call('POST', '/v1/jobs/mail/run', { body: { delay: '30d' } });
  await first.stop();
  const journal = join(directory, 'log.journal');
  await corrupt((await readdir(journal)).map((name) => join(journal, name)));

  assertRefused(await dev('--data-dir', directory), DIRECTORY_UNUSABLE, /run carillon cluster recover --data-dir/);
  const { code, error } = await carillon(['cluster', 'recover', '--data-dir', directory]);

  assert.equal(code, 0, error);
  const node = await startDevNode({ directory });
  const { body } = await node.call('GET', '/v1/runs?job=mail&phase=delayed');
  assert.equal((body['items'] as unknown[]).length, 1);
  await node.stop();
});

test('corruption in an obsolete part of the log is logged once, with its location', async () => {
  const directory = await temporaryDirectory();
  await (await startDevNode({ directory })).stop();
  const [name = ''] = await readdir(join(directory, 'log.journal'));
  const file = join(directory, 'log.journal', name);
  const bytes = await readFile(file);
  const heads = [...readSegment(bytes, 1)].slice(0, -1).flatMap((part) => {
    const isHead =
      part.type === 'record' &&
      part.record.operations.every((operation) => 'key' in operation && operation.key === 'head');
    return isHead ? [{ start: part.start, end: part.record.end }] : [];
  });
  const [{ start, end } = assert.fail('the log has no obsolete head record')] = heads;
  bytes[end - 10] = (bytes[end - 10] as number) ^ 1;
  await writeFile(file, bytes);

  const first = await startDevNode({ directory });
  await first.stop();
  const second = await startDevNode({ directory });
  await second.stop();

  const location = `${name} is broken in bytes ${start} to ${end}. Nothing that is still needed was lost`;
  assert.ok(first.log().includes(location), first.log());
  assert.doesNotMatch(second.log(), /is broken/);
});

test('a second process on the same directory is rejected with the PID of the first, which keeps running', async () => {
  const node = await startDevNode();

  const second = await dev('--data-dir', node.directory);
  const health = await node.call('GET', '/health');
  await node.stop();

  assertRefused(second, DIRECTORY_UNUSABLE, new RegExp(`in use by another process \\(pid ${node.pid}\\)`));
  assert.equal(health.status, 200);
});

test('the member list shows the port chosen for port 0, or the configured advertise-addr', async () => {
  const defaultNode = await startDevNode();
  const advertised = await startDevNode({ args: ['--advertise-addr', 'web.example:443'] });

  const [member] = (await defaultNode.call('GET', '/v1/members')).items;
  const { body: leader } = await advertised.call('GET', '/v1/leader');
  await Promise.all([defaultNode.stop(), advertised.stop()]);

  assert.equal(member?.['address'], new URL(defaultNode.url).host);
  assert.deepEqual([leader['Addr'], leader['Port'], leader['address']], ['web.example', 443, 'web.example:443']);
});

test('`carillon dev` with an API token requires authentication, and still saves the sample job', async () => {
  const token = '0123456789abcdef';
  const file = join(await temporaryDirectory(), 'api-token');
  await writeFile(file, `${token}\n`, { mode: 0o600 });
  const node = await startDevNode({ args: ['--api-token-file', file, '--sample'] });

  const withoutToken = await node.call('GET', '/v1/jobs');
  const withToken = await node.call('GET', '/v1/jobs/hello', { headers: { Authorization: `Bearer ${token}` } });
  const { out } = await node.stop();

  assert.deepEqual([withoutToken.status, withToken.status], [401, 200]);
  assert.match(out, /export CARILLON_TOKEN=/);
});

test('all errors in flags, environment variables and the settings file are reported together', async () => {
  const directory = await temporaryDirectory();
  const config = join(directory, 'settings.json');
  await writeFile(config, JSON.stringify({ slots: 'many', colour: 'red', 'node-name': 'Ä b' }));
  const broken = join(directory, 'broken.json');
  await writeFile(broken, '{');
  const list = join(directory, 'list.json');
  await writeFile(list, '[]');

  const all = await carillon(['dev', '--config', config, '--http-addr', 'nowhere', '--tag', 'novalue'], {
    CARILLON_DEFAULT_ZONE: 'Mars/Olympus',
    CARILLON_THREADS: '0',
  });
  const singleErrorCases = [
    [['--http-addr', '0.0.0.0:0'], /http-addr: "0\.0\.0\.0:0" is not loopback.*--insecure-no-auth/],
    [['--http-addr', '192.0.2.1:0', '--insecure-no-auth'], /192\.0\.2\.1:0 is not an address of this machine/],
    [['--config', broken], /settings file .*broken\.json is not JSON: .*line 1 column 2/],
    [['--config', join(directory, 'missing.json')], /settings file .*missing\.json: /],
    [['--config', list], /settings file: \[\] is not an object/],
    [['--nats-url', 'http://example.org'], /nats-url: .*http:\/\/example\.org/],
    [
      ['--nats-url', 'nats://127.0.0.1:4222,nats://192.0.2.1'],
      /nats-url: "192\.0\.2\.1:4222" is not loopback.*--insecure-no-auth/,
    ],
    [['--nats-creds', join(directory, 'missing.creds')], /nats-creds: .*missing\.creds/],
  ] as const;
  const results = await Promise.all(singleErrorCases.map(([args]) => dev(...args)));

  assertRefused(all, INVALID_SETTINGS, /./);
  const names = ['slots', 'colour', 'node-name', 'http-addr', 'tag', 'default-zone', 'threads'];
  for (const name of names) assert.match(all.error, new RegExp(`^(carillon dev: )?${name}: .*allowed: `, 'm'));
  for (const value of ['many', 'red', 'nowhere', 'novalue', 'Mars/Olympus'])
    assert.ok(all.error.includes(value), value);
  for (const [index, [, message]] of singleErrorCases.entries())
    assertRefused(results[index], INVALID_SETTINGS, message);
});

test('an unknown flag, a missing value and an extra argument each exit with the settings error code', async () => {
  const [unknown, missingValue, extraArgument] = await Promise.all([
    dev('--colour', 'red'),
    dev('--slots'),
    dev('please'),
  ]);

  assertRefused(unknown, INVALID_SETTINGS, /unknown option '--colour'/);
  assertRefused(missingValue, INVALID_SETTINGS, /--slots <N>' argument missing/);
  assertRefused(extraArgument, INVALID_SETTINGS, /too many arguments/);
});

test('SIGTERM drains running jobs until the timeout, and all outcomes are visible after a restart', async () => {
  const directory = await temporaryDirectory();
  const first = await startDevNode({ directory, args: ['--drain-timeout', '3s'] });
  const markers = [await createMarker(), await createMarker()] as const;
  const gate = await createGate();
  const jobs = [
    { name: 'short', schedule: '@every 1h', command: `${markers[0].command}; ${gate.command}; echo done` },
    { name: 'endless', schedule: '@every 1h', command: `${markers[1].command}; sleep 600` },
  ];
  const puts = await Promise.all(jobs.map((body) => first.call('POST', '/v1/jobs', { body })));
  const started = await Promise.all(jobs.map(({ name }) => first.call('POST', `/v1/jobs/${name}/run?wait=false`)));
  const [short = '', endless = ''] = started.map(({ body }) => (body['run'] as { id: string }).id);
  for (const marker of markers) await marker.untilCreated();

  const sinceMs = performance.now();
  const stopping = first.stop('SIGTERM');
  await until('the node is draining', async () =>
    first.log().includes('shutting down; waiting up to') ? true : undefined,
  );
  await gate.open();
  const result = await stopping;
  const stopMs = performance.now() - sinceMs;
  const second = await startDevNode({ directory });
  const shown = await Promise.all(jobs.map(({ name }) => second.call('GET', `/v1/jobs/${name}`)));
  const recorded = await until('the endless run is recorded', async () => {
    const { body } = await second.call('GET', `/v1/jobs/endless/runs/${endless}`);
    return body['finished_at'] === null ? undefined : body;
  });
  const finished = await second.call('GET', `/v1/jobs/short/runs/${short}`);
  const interrupted = await second.stop('SIGINT');

  assert.deepEqual([result.code, interrupted.code], [0, 0]);
  assert.ok(stopMs < STOP_MS_MAX, `it stopped after ${Math.round(stopMs)} ms`);
  assert.doesNotMatch(result.error, STACK_TRACE);
  for (const [index, put] of puts.entries()) assert.equal(shown[index]?.body['uid'], put.body['uid']);
  const [execution] = finished.body['executions'] as { outcome: string; output: string }[];
  assert.deepEqual([execution?.outcome, execution?.output], ['succeeded', 'done\n']);
  assert.equal(recorded['state'], 'failed');
});

test('a draining node is not ready, but still answers clients that are waiting for a run', async () => {
  const node = await startDevNode();
  const [marker, gate] = [await createMarker(), await createGate()];
  const command = `${marker.command}; ${gate.command}; echo done`;
  await node.call('POST', '/v1/jobs', { body: { name: 'slow', schedule: '@every 1h', command } });
  const waiting = fetch(`${node.url}/v1/jobs/slow/run`, { method: 'POST' });
  await marker.untilCreated();

  const ending = node.stop('SIGTERM');
  const ready = await until('the node is not ready', async () => {
    const response = await fetch(`${node.url}/readyz`);
    return response.status === 503 ? response.text() : undefined;
  });
  await gate.open();
  const response = await waiting;
  const result = await ending;

  assert.match(ready, /draining/);
  assert.equal(response.status, 200);
  assert.match(await response.text(), /done/);
  assert.equal(result.code, 0, result.error);
});

test('SIGTERM during the start stops the node, and leaves nothing behind', async () => {
  const directory = await temporaryDirectory();
  const [program, ...args] = MAIN_COMMAND;
  const child = spawn(program, [...args, 'dev', '--http-addr', '127.0.0.1:0'], {
    env: { PATH: process.env['PATH'], TMPDIR: directory },
    stdio: 'ignore',
  });
  const exited = once(child, 'exit');
  await until('the node is starting', async () => {
    const names = await readdir(directory);
    return names.length > 0 ? true : undefined;
  });

  child.kill('SIGTERM');
  const [code] = (await exited) as [number | null];
  const leftovers = await readdir(directory);

  assert.equal(code, 0);
  assert.deepEqual(leftovers, []);
});

test('a start-up flag causes a warning only if it differs from the cluster setting', async () => {
  const directory = await temporaryDirectory();
  const first = await startDevNode({ directory, args: ['--default-zone', 'Europe/Berlin'] });
  await first.stop();

  const other = await startDevNode({ directory, args: ['--default-zone', 'Asia/Tokyo'] });
  await other.stop();
  const withoutFlag = await startDevNode({ directory });
  await withoutFlag.stop();

  assert.doesNotMatch(first.log(), /differs from the cluster's/);
  assert.match(other.log(), /--default-zone Asia\/Tokyo differs from the cluster's Europe\/Berlin and changes nothing/);
  assert.doesNotMatch(withoutFlag.log(), /differs from the cluster's/);
});

const STACK_TRACE = /^\s+at .+:[0-9]+:[0-9]+\)?$/m;

/** Overwrites the files' contents, keeping their lengths. */
async function corrupt(files: readonly string[]): Promise<void> {
  for (const file of files) await writeFile(file, new Uint8Array((await readFile(file)).length));
}

function dev(...args: readonly string[]): Promise<ProcessResult> {
  const hasAddress = args.includes('--http-addr');
  return carillon(['dev', ...(hasAddress ? [] : ['--http-addr', '127.0.0.1:0']), ...args]);
}

/** Checks for the exit code and a readable message without a stack trace. */
function assertRefused(result: ProcessResult | undefined, expected: number, message: RegExp): void {
  assert.ok(result !== undefined);
  const { code, out, error } = result;
  assert.match(error, message);
  assert.doesNotMatch(error, STACK_TRACE);
  assert.deepEqual([code, out], [expected, ''], error);
}
