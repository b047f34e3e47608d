/** Secrets on a real cluster: only jobs that refer to a secret see it, and it survives key rotation. */
import assert from 'node:assert/strict';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { ClassicLevel } from 'classic-level';
import { Cluster } from '../helpers/cluster.ts';
import { temporaryDirectory, until } from '../helpers/dev-node.ts';
import { startWebReceiver } from '../helpers/web-receiver.ts';

/** Contains characters that each encoding escapes differently. */
const SECRET = 'Tr0ub4dor "&3" + ünd/mehr';
/** A fragment also counts as a leak. */
const SECRET_FRAGMENTS = [
  'ub4dor',
  'nd/mehr',
  encodeURIComponent(SECRET).slice(-12),
  Buffer.from(SECRET).toString('base64').slice(4, 20),
];

const FUNCTION = `export default async (input, { log }) => {
  log('given', input.token);
  if (input.fails) throw new Error('cannot log in with ' + input.token);
  return { [input.token]: [input.token] };
};`;
const CUSTOM_EXECUTOR = {
  command: [
    'sh',
    '-c',
    `start=$(cat); echo "$start" >&2
     printf '{"type":"error","text":%s}\\n' "$(echo "$start" | sed 's/.*"token":\\("[^}]*"\\)}.*/\\1/')"`,
  ],
  options: { token: {} },
};
/** An embedded reference, concatenated so that the linter does not mistake it for a template. */
const EMBEDDED_REFERENCE = '$'.concat('{secret:login}');

const JOBS = {
  shell: {
    env: { TOKEN: 'secret:login', LINE: `login ${EMBEDDED_REFERENCE} now`, SAME: '$secret:login' },
    executor: 'shell',
    executor_config: {
      shell: 'true',
      payload: 'secret:login',
      command: `echo "$TOKEN"; echo "$LINE" >&2; echo "$SAME"; cat; printf %s "$TOKEN" | base64; i=0
        while [ $i -lt 9000 ]; do echo "$i $TOKEN $TOKEN"; i=$((i + 1)); done; printf %s "$TOKEN" | head -c 12; exit 3`,
    },
    keep_output: 5_000_000,
    streams: 'split',
    processors: { log: {} },
  },
  function: { executor: 'function', executor_config: { module: 'login.mjs', input: { token: 'secret:login' } } },
  throws: {
    executor: 'function',
    executor_config: { module: 'login.mjs', input: { token: 'secret:login', fails: true } },
  },
  program: { executor: 'login', executor_config: { token: `Bearer ${EMBEDDED_REFERENCE}` } },
  refused: { executor: 'http', executor_config: { method: 'GET', url: 'secret:login' } },
};

test('a secret reaches the jobs that refer to it, but appears in no response, output, log, backup or file', async (context) => {
  const [functions, executors, backupDir] = await Promise.all([1, 2, 3].map(temporaryDirectory));
  await writeFile(join(functions as string, 'login.mjs'), FUNCTION);
  await writeFile(join(executors as string, 'login.json'), JSON.stringify(CUSTOM_EXECUTOR));
  const receiver = await startWebReceiver(({ headers, body }) => [200, `${utf8(headers['x-login'])} ${body}`]);
  const flags = [
    '--functions-dir',
    functions as string,
    '--executors-dir',
    executors as string,
    '--log-level',
    'debug',
  ];
  const cluster = await Cluster.create({ expect: 1 });
  context.after(() => cluster.close());
  context.after(() => receiver.close());
  const nodes = [await cluster.startServer('s1', flags), await cluster.startAgent('a1', flags)];
  await cluster.untilMembers(2);
  await cluster.untilNewestLevel();
  const output: string[] = [];
  const call = async (method: string, path: string, body?: unknown) => {
    const reply = await cluster.anyServer.call(method, path, {
      timeoutMs: 60_000,
      ...(body === undefined ? {} : { body }),
    });
    output.push(reply.text, String(reply.headers['carillon-warning']));
    assert.ok(reply.status < 300, reply.text);
    return reply;
  };
  const http = {
    executor: 'http',
    executor_config: {
      ...{ method: 'POST', url: receiver.url, debug: 'true' },
      ...{ headers: `X-Login: user:${EMBEDDED_REFERENCE}`, body: '{"token": "secret:login"}' },
    },
  };

  await call('PUT', '/v1/secrets/login', { value: SECRET });
  for (const [name, job] of Object.entries({ ...JOBS, http })) {
    await call('PUT', `/v1/jobs/${name}`, { schedule: '@manually', ...job });
    const { run } = (await call('POST', `/v1/jobs/${name}/run`)).body as { readonly run: { readonly id: string } };
    const logs = await cluster.anyServer.cli('run', 'logs', run.id);
    output.push(logs.out, logs.error);
    for (const path of ['', '/executions', '/runs', '/versions']) await call('GET', `/v1/jobs/${name}${path}`);
  }
  for (const path of ['jobs', 'secrets', 'audit', 'failures', 'messages', 'members']) await call('GET', `/v1/${path}`);
  const backup = await cluster.anyServer.cli('backup', '--outputs', join(backupDir as string, 'all.backup'));
  const metrics = await cluster.anyServer.call('GET', '/metrics');
  const exitResults = [await cluster.stop('a1'), await cluster.stop('s1')];

  const [request] = receiver.requests;
  assert.equal(utf8(request?.headers['x-login']), `user:${SECRET}`);
  assert.deepEqual(JSON.parse(request?.body ?? ''), { token: SECRET });
  assert.equal(backup.code, 0, backup.error);
  const responses = [...output, metrics.text, backup.out].join('\n');
  for (const shown of ['login *** now', 'given ***', 'cannot log in with ***', 'user:***', 'secret:login'])
    assert.ok(responses.includes(shown), shown);
  assertNoSecret('a response', responses);
  for (const { out, error } of exitResults) assertNoSecret('a log', out + error);
  for (const directory of [...nodes.map((node) => node.directory), backupDir as string])
    await assertNoSecretInFiles(directory);
});

test('jobs keep getting their secrets during a rolling key rotation', async (context) => {
  const keys = await temporaryDirectory();
  const [oldKey, newKey] = [join(keys, 'older'), join(keys, 'newer')];
  await writeFile(oldKey, 'the key of the last year', { mode: 0o600 });
  await writeFile(newKey, 'the key of the next year', { mode: 0o600 });
  const flags = (first: string, other?: string) => [
    ...['--cluster-key-file', first],
    ...(other === undefined ? [] : ['--other-cluster-key-file', other]),
  ];
  const cluster = await Cluster.create({ expect: 3 });
  context.after(() => cluster.close());
  const servers = ['s1', 's2', 's3'];
  await Promise.all(servers.map((name) => cluster.startServer(name, flags(oldKey))));
  await cluster.startAgent('a1', flags(oldKey));
  await cluster.untilMembers(4);
  await cluster.untilNewestLevel();
  const job = {
    ...{ schedule: '@manually', executor: 'shell', env: { TOKEN: 'secret:login' } },
    executor_config: { shell: 'true', command: '[ "$TOKEN" = opensesame ]' },
  };
  assert.equal((await cluster.call('PUT', '/v1/secrets/login', { body: { value: 'opensesame' } })).status, 200);
  assert.equal((await cluster.call('PUT', '/v1/jobs/login', { body: job, status: 201 })).status, 201);
  const hook = await startWebReceiver();
  context.after(() => hook.close());
  await cluster.call('PUT', '/v1/receivers/ops', { body: { type: 'webhook', url: hook.url, on: 'succeeded' } });
  const rekeyed: string[] = [];

  for (const [first, other] of [[oldKey, newKey], [newKey, oldKey], [newKey]] as const) {
    for (const name of [...servers, 'a1']) {
      await cluster.stop(name);
      await (name === 'a1' ? cluster.startAgent : cluster.startServer).call(
        cluster,
        name,
        flags(first as string, other),
      );
      await cluster.untilMembers(4);
      const { body } = await cluster.call('POST', '/v1/jobs/login/run', { timeoutMs: 60_000 });
      const { id, state } = body['run'] as { readonly id: string; readonly state: string };
      assert.equal(state, 'succeeded', `${name} ${first} ${other}`);
      await until('the stored receiver is notified', async () => hook.requests.find((sent) => sent.body.includes(id)));
    }
    rekeyed.push((await cluster.anyServer.cli('secret', 'rekey')).out);
  }

  assert.deepEqual(
    rekeyed,
    ['0 secrets', '2 secrets', '0 secrets'].map((count) => `${count} re-encrypted\n`),
  );
});

/** Node gives each byte of a header as a character. */
function utf8(header: unknown): string {
  return Buffer.from(String(header), 'latin1').toString();
}

function assertNoSecret(description: string, text: string): void {
  for (const form of SECRET_FRAGMENTS) {
    const index = text.indexOf(form);
    assert.ok(index < 0, `${description} has ${form}: …${text.slice(Math.max(0, index - 200), index + 100)}…`);
  }
}

/** Searches files as text and decompressed, and each LevelDB row, since those are compressed. */
async function assertNoSecretInFiles(directory: string): Promise<void> {
  const entries = await readdir(directory, { recursive: true, withFileTypes: true });
  assert.ok(entries.length > 0);
  for (const entry of entries) {
    const path = join(entry.parentPath, entry.name);
    if (entry.isFile()) {
      const bytes = await readFile(path);
      assertNoSecret(path, (bytes[0] === 0x1f && bytes[1] === 0x8b ? gunzipSync(bytes) : bytes).toString());
    }
  }
  // Opened last, since that changes the files.
  for (const entry of entries.filter(({ name }) => name === 'CURRENT')) {
    const store = new ClassicLevel<string, string>(entry.parentPath);
    for await (const [key, value] of store.iterator()) assertNoSecret(`${entry.parentPath} ${key}`, value);
    await store.close();
  }
}
