import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, constants, openSync } from 'node:fs';
import { mkdtemp, readdir, readFile, rm, stat } from 'node:fs/promises';
import { createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { after, test } from 'node:test';
import type { Clock } from '../../src/base/clock.ts';
import { SystemClock } from '../../src/base/system-clock.ts';
import { type Log, type LogFields, silentLog } from '../../src/base/telemetry.ts';
import { createIntlZones } from '../../src/jobs/schedule/time/intl-zones.ts';
import { buildNotificationConfig } from '../../src/messages/config.ts';
import type { OutputDue } from '../../src/messages/notification.ts';
import { OutputProcessing } from '../../src/messages/output-processing.ts';
import { sendPost } from '../../src/messages/system-webhook.ts';
import { VirtualClock } from '../base/virtual-clock.ts';
import { startWebReceiver } from '../helpers/web-receiver.ts';
import { NO_NOTIFICATIONS, sampleNotification } from './sample-notification.ts';

const FULL_OUTPUT = `first line\n${'x'.repeat(5_000)}\nlast "line" é\n`;

function execution(processors: OutputDue['processors']): OutputDue {
  return {
    id: '0-1-s5-0-1',
    mayBeRepeated: false,
    job: sampleNotification().job,
    run: '0-1-s5',
    scheduledAtMs: null,
    attempt: 1,
    node: 'a1',
    startedMs: 1_000,
    finishedMs: 2_000,
    outcome: 'failed',
    exitCode: 3,
    output: FULL_OUTPUT.slice(-4_096),
    outputBytes: Buffer.byteLength(FULL_OUTPUT),
    processors,
  };
}

interface ProcessingOptions {
  readonly log?: Log;
  readonly environment?: Record<string, string>;
  readonly outputOf?: () => Promise<Uint8Array>;
  readonly clock?: Clock;
  readonly isExposed?: boolean;
}

function processingWith({
  log = silentLog,
  environment = {},
  outputOf = async () => Buffer.from(FULL_OUTPUT),
  clock = new SystemClock({ unref: true }),
  isExposed = false,
}: ProcessingOptions) {
  const config = buildNotificationConfig({ ...NO_NOTIFICATIONS, webhookSecret: 'a key' }, null, []);
  return new OutputProcessing({
    sender: { post: config },
    nodeName: 's1',
    zones: createIntlZones(),
    clock,
    post: sendPost,
    outputOf,
    log,
    environment,
    isExposed,
  });
}

async function temporaryFolder(): Promise<string> {
  const path = await mkdtemp(join(tmpdir(), 'carillon-processors-'));
  after(() => rm(path, { recursive: true }));
  return path;
}

test('the `files` output processor writes the full output to one file per execution', async () => {
  const directory = await temporaryFolder();

  const undelivered = await processingWith({}).process(
    execution({ files: { log_dir: join(directory, 'logs'), forward: 'false' } }),
    null,
  );

  assert.deepEqual(undelivered, []);
  assert.deepEqual(await readdir(join(directory, 'logs')), ['0-1-s5-0-1.log']);
  assert.equal(await readFile(join(directory, 'logs/0-1-s5-0-1.log'), 'utf8'), FULL_OUTPUT);
});

test('a server whose jobs can read the cluster key does not write where an operator chose', async () => {
  const directory = await temporaryFolder();
  const ofAdmin = execution({ files: { log_dir: directory }, log: {} });
  const processing = processingWith({ isExposed: true });

  const [refusal, ...others] = await processing.process({ ...ofAdmin, isByOperator: true }, null);

  assert.deepEqual([refusal?.receiver, others, await readdir(directory)], ['files', [], []]);
  assert.match(String(refusal?.error), /set job-user/);
  assert.deepEqual(await processing.process(ofAdmin, null), []);
  assert.deepEqual(await processingWith({}).process({ ...ofAdmin, isByOperator: true }, null), []);
});

test('other users cannot read what the `files` output processor writes', async (context) => {
  const logs = join(await temporaryFolder(), 'logs');
  const umask = process.umask(0o022);
  context.after(() => process.umask(umask));

  await processingWith({}).process(execution({ files: { log_dir: logs } }), null);

  const modeOf = async (path: string): Promise<string> => ((await stat(path)).mode & 0o777).toString(8);
  assert.deepEqual([await modeOf(logs), await modeOf(join(logs, '0-1-s5-0-1.log'))], ['750', '640']);
});

test('a hanging log directory does not block other file I/O', { timeout: 60_000 }, async (context) => {
  const directory = await temporaryFolder();
  const ids = ['one', 'two', 'three', 'four', 'five'];
  // Opening a FIFO for writing blocks until it has a reader.
  const pipes = ids.map((id) => join(directory, `${id}.log.part`));
  execFileSync('mkfifo', pipes);
  const processing = processingWith({});
  const readers: number[] = [];
  const release = () => {
    if (readers.length > 0) return;
    for (const pipe of pipes) readers.push(openSync(pipe, constants.O_RDONLY | constants.O_NONBLOCK));
  };
  context.after(() => {
    release();
    readers.forEach(closeSync);
  });

  const results = ids.map((id) => processing.process({ ...execution({ files: { log_dir: directory } }), id }, null));
  // This times out if the blocked writes occupy the whole thread pool.
  for (let poll = 0; poll < 50; poll += 1) await stat(directory);
  release();

  assert.deepEqual(await Promise.all(results), [[], [], [], [], []]);
});

test('the `log` output processor logs the full output as one line', async () => {
  const lines: (readonly [string, LogFields | undefined])[] = [];
  const log: Log = { ...silentLog, info: (message, fields) => lines.push([message, fields]) };

  await processingWith({ log }).process(execution({ log: {} }), null);

  assert.deepEqual(
    lines.map(([message, fields]) => [message, fields?.['output'], fields?.['node']]),
    [['output of backup', FULL_OUTPUT, 'a1']],
  );
});

// https://www.rfc-editor.org/rfc/rfc3164#section-4.1: a message has at most 1024 bytes.
test('the syslog processor prefixes each line with the job name, and splits long lines', async () => {
  const socket = join(await temporaryFolder(), 'syslog');
  const server = createServer();
  server.listen(socket);
  await once(server, 'listening');
  const received = once(server, 'connection').then(([connection]) => text(connection as Socket));
  after(() => server.close());

  const undelivered = await processingWith({}).process(execution({ syslog: { socket } }), null);

  assert.deepEqual(undelivered, []);
  // 9 is the facility cron, 6 the level info.
  const sent = (await received).split('<78>').slice(1);
  const lines = sent.map((message) => /^.{15} .*carillon: backup: (.*)/.exec(message)?.[1]);
  assert.deepEqual([lines[0], lines.at(-1)], ['first line', 'last "line" é']);
  assert.equal(lines.slice(1, -1).join(''), 'x'.repeat(5_000));
  assert.ok(sent.every((message) => Buffer.byteLength(`<78>${message}`) <= 1_024));
});

// https://man7.org/linux/man-pages/man1/logger.1.html: without --socket-errors, logger reports a missing socket only
// under systemd.
test('a missing syslog socket is reported as a delivery failure', async () => {
  const socket = join(await temporaryFolder(), 'nobody');

  const [undelivered] = await processingWith({}).process(execution({ syslog: { socket } }), null);

  assert.equal(undelivered?.error, `logger: socket ${socket}: No such file or directory`);
});

test('the fluent processor sends a Dkron-compatible record and waits for the acknowledgement', async () => {
  interface FluentServer {
    onEntry(tag: string, time: number, record: object): void;
    readonly port: number;
    listen(): Promise<void>;
    close(): Promise<void>;
  }
  const library: string = '@fluent-org/logger';
  const { FluentServer } = (await import(library)) as {
    readonly FluentServer: new (options: object) => FluentServer;
  };
  const server = new FluentServer({ listenOptions: { host: '127.0.0.1', port: 0 } });
  const entries: (readonly [string, number, object])[] = [];
  server.onEntry = (tag, time, record) => void entries.push([tag, Number(time), record]);
  await server.listen();
  after(() => server.close());
  const environment = { FLUENTBIT_HOST: '127.0.0.1', FLUENTBIT_PORT: String(server.port), FLUENTBIT_TAG: 'jobs' };

  const undelivered = await processingWith({ environment }).process(execution({ fluent: {} }), null);

  assert.deepEqual(undelivered, []);
  const record = { host: 'a1', job_name: 'backup', message: FULL_OUTPUT, execution: '0-1-s5-0-1' };
  assert.deepEqual(entries, [['jobs', 2, record]]);
});

test('the http processor sends the signed output to its templated URL', async () => {
  const receiver = await startWebReceiver();
  after(() => receiver.close());
  const url = `${receiver.url}/logs/{{.JobName}}/{{.Id}}?node={{.NodeName}}`;

  await processingWith({}).process(execution({ http: { url } }), null);
  await processingWith({}).process(execution({ http: { url, method: 'put', payload: '{{.Output}}' } }), null);

  const [jsonRequest = assert.fail(), rawRequest = assert.fail()] = receiver.requests;
  assert.equal(jsonRequest.path, '/logs/backup/0-1-s5-0-1?node=a1');
  const { output, exit_code, success } = JSON.parse(jsonRequest.body);
  assert.deepEqual([output, exit_code, success], [FULL_OUTPUT, 3, false]);
  assert.deepEqual([rawRequest.method, rawRequest.body], ['PUT', FULL_OUTPUT]);
  const signed = `0-1-s5-0-1.${rawRequest.headers['webhook-timestamp']}.${FULL_OUTPUT}`;
  assert.equal(
    rawRequest.headers['webhook-signature'],
    `v1,${createHmac('sha256', 'a key').update(signed).digest('base64')}`,
  );
});

test('a failing processor is reported with the reason, and the other processors still run', async () => {
  const directory = await temporaryFolder();
  const processors = { fluent: {}, files: { log_dir: directory }, elasticsearch: {} };

  const undelivered = await processingWith({}).process(execution(processors), null);

  assert.deepEqual(undelivered, [
    { receiver: 'fluent', error: 'FLUENTBIT_HOST is not set in the environment of the server' },
  ]);
  assert.equal((await readdir(directory)).length, 1);
});

test('unreadable output is reported as undelivered, so that it can be retried', async () => {
  const outputOf = () => Promise.reject(new Error('the disk\nis gone'));

  const undelivered = await processingWith({ outputOf }).process(execution({ log: {} }), null);

  assert.deepEqual(undelivered, [{ receiver: 'log', error: 'the disk is gone' }]);
});

test('output that is read after the timeout is not passed to the processor', async () => {
  const clock = new VirtualClock(0);
  const lines: string[] = [];
  const log: Log = { ...silentLog, info: (message) => lines.push(message) };
  let finishRead = (_output: Uint8Array): void => {};
  const outputOf = () =>
    new Promise<Uint8Array>((resolve) => {
      finishRead = resolve;
    });
  const undelivered = processingWith({ clock, log, outputOf }).process(execution({ log: {} }), null);
  await new Promise((resolve) => setImmediate(resolve));

  clock.advance(20_000);
  finishRead(Buffer.from(FULL_OUTPUT));
  await new Promise((resolve) => setImmediate(resolve));

  assert.deepEqual(await undelivered, [{ receiver: 'log', error: 'no answer within 20 s', mayHaveIt: true }]);
  assert.deepEqual(lines, []);
});

test('a processor with invalid options is skipped', async () => {
  assert.deepEqual(await processingWith({}).process(execution({ http: {} }), null), []);
});
