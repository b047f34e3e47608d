import assert from 'node:assert/strict';
import { chmod, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { CodedError } from '../../src/base/errors.ts';
import { createIntlZones } from '../../src/jobs/schedule/time/intl-zones.ts';
import { checkSecrets, type Secrets } from '../../src/startup/secrets.ts';
import { loadSettings } from '../../src/startup/setting-options.ts';
import { readSettings, settingsError } from '../../src/startup/settings/read-settings.ts';
import type { NodeSettings } from '../../src/startup/settings/table.ts';

const ZONES = createIntlZones();
const DIRECTORY = await mkdtemp(join(tmpdir(), 'carillon-secrets-'));
after(() => rm(DIRECTORY, { recursive: true }));

const KEY = '0123456789abcdef';
const CREDENTIALS =
  '-----BEGIN NATS USER JWT-----\neyJ0\n------END NATS USER JWT------\n\n' +
  '-----BEGIN USER NKEY SEED-----\nSUAC\n------END USER NKEY SEED------\n';
const PEM = '-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n';

async function writeSecret(name: string, content: string | Uint8Array, mode = 0o600): Promise<string> {
  const path = join(DIRECTORY, name);
  await writeFile(path, content);
  await chmod(path, mode);
  return path;
}

async function readSecrets(settings: NodeSettings): Promise<Secrets> {
  const { secrets, faults } = await checkSecrets(settings);
  if (faults.length > 0) throw settingsError(faults);
  return secrets;
}

function settingsOf(flags: Readonly<Record<string, string>>): NodeSettings {
  const requiredFlags = { 'nats-url': 'nats://127.0.0.1', 'data-dir': 'data', 'node-name': 'n1' };
  return readSettings('server', { flags: { ...requiredFlags, ...flags }, environment: {}, file: undefined }, ZONES);
}

test('without secret files there is no token, cluster key or NATS login', async () => {
  const secrets = await readSecrets(settingsOf({}));

  assert.deepEqual(secrets, {
    apiToken: null,
    clusterKey: new Uint8Array(0),
    authorities: [],
    nats: { servers: ['127.0.0.1:4222'] },
    warnings: [],
  });
});

test('with --join, the API token is derived from the cluster key unless it is set or authentication is off', async () => {
  const keyFile = await writeSecret('join-key', KEY);
  const tokenWith = async (flags: Readonly<Record<string, string>>) => {
    const settings = settingsOf({ 'nats-url': '', join: 's1', 'cluster-key-file': keyFile, ...flags });
    return (await readSecrets(settings)).apiToken;
  };

  const [derivedToken, explicitToken, noToken] = await Promise.all([
    tokenWith({}),
    tokenWith({ 'api-token-file': await writeSecret('join-token', 'a-token-of-our-own') }),
    tokenWith({ 'insecure-no-auth': 'true' }),
  ]);

  assert.match(derivedToken ?? '', /^[0-9a-f]{64}$/);
  assert.ok(!derivedToken?.includes(KEY));
  assert.deepEqual([explicitToken, noToken], ['a-token-of-our-own', null]);
});

test('token, key and password are read from their files without the trailing newline', async () => {
  const flags = {
    'api-token-file': await writeSecret('token', `${KEY}\n`),
    'cluster-key-file': await writeSecret('key', Buffer.from(`${KEY}\xff\r\n`, 'latin1')),
    'nats-user': 'me',
    'nats-password-file': await writeSecret('password', 'pass wörd \n'),
  };

  const { apiToken, clusterKey, nats } = await readSecrets(settingsOf(flags));

  assert.equal(apiToken, KEY);
  assert.deepEqual(Buffer.from(clusterKey), Buffer.from(`${KEY}\xff`, 'latin1'));
  const passwordFile = flags['nats-password-file'];
  assert.deepEqual(nats, { servers: ['127.0.0.1:4222'], user: 'me', password: 'pass wörd ', passwordFile });
});

for (const [url, expected] of [
  ['nats://127.0.0.1:1,nats://localhost', { servers: ['127.0.0.1:1', 'localhost:4222'] }],
  ['tls://localhost', { servers: ['localhost:4222'], tls: {} }],
  ['nats://secret@localhost', { servers: ['localhost:4222'], token: 'secret' }],
  ['nats://me:p%40ss@localhost', { servers: ['localhost:4222'], user: 'me', password: 'p@ss' }],
] as const) {
  test(`the NATS options for ${url.replace(/\/\/.*@/, '//…@')} are ${Object.keys(expected).join(', ')}`, async () => {
    const { nats } = await readSecrets(settingsOf({ 'nats-url': url }));

    assert.deepEqual(nats, expected);
  });
}

test('NATS certificates enable TLS and are passed to the client as paths, while credentials are passed as bytes', async () => {
  const flags = {
    'nats-creds': await writeSecret('creds', CREDENTIALS),
    'nats-tls-ca': await writeSecret('ca', PEM),
    'nats-tls-cert': await writeSecret('cert', PEM),
    'nats-tls-key': await writeSecret('tls-key', PEM),
  };

  const { nats } = await readSecrets(settingsOf(flags));

  assert.deepEqual(nats.tls, {
    caFile: flags['nats-tls-ca'],
    certFile: flags['nats-tls-cert'],
    keyFile: flags['nats-tls-key'],
  });
  assert.equal(Buffer.from(nats.creds ?? []).toString(), CREDENTIALS);
  assert.deepEqual(structuredClone(nats), nats, 'it can be sent to another thread');
});

for (const [what, setting, content, expected] of [
  ['an empty token', 'api-token-file', '', /is empty/],
  ['a token file with only a newline', 'api-token-file', '\n', /has only 0 bytes/],
  ['a short token', 'api-token-file', `${KEY.slice(1)}\n`, /has only 15 bytes and could be guessed/],
  ['a token with spaces', 'api-token-file', `${KEY} ${KEY}`, /only visible ASCII characters/],
  ['a token with umlauts', 'api-token-file', `${KEY}ü`, /only visible ASCII characters/],
  ['a short key', 'cluster-key-file', `${KEY.slice(1)}\n\n`, /has only 15 bytes/],
  ['an empty key', 'cluster-key-file', '', /is empty/],
  ['an oversized key', 'cluster-key-file', 'x'.repeat(70_000), /has more than 65536 bytes/],
  ['a file that holds no credentials', 'nats-creds', 'SUAC', /is not a NATS credentials file/],
  ['a CA that is not PEM', 'nats-tls-ca', 'MIIB', /is not PEM/],
  [
    'a CA with a byte-order mark',
    'nats-tls-ca',
    `\ufeff${PEM}`,
    /is PEM with a byte-order mark: save it as plain ASCII/,
  ],
] as const) {
  test(`${what} is rejected with an error that names the setting but not the secret`, async () => {
    const path = await writeSecret('wrong', content);

    const { faults } = await checkSecrets(settingsOf({ [setting]: path }));

    assert.deepEqual(
      faults.map(({ field, value }) => [field, value]),
      [[setting, path]],
    );
    const reading = readSecrets(settingsOf({ [setting]: path }));
    await assert.rejects(reading, (error: CodedError) => {
      assert.equal(error.code, 'settings');
      assert.match(error.message, expected);
      assert.ok(content.trim() === '' || !error.message.includes(content.trim()));
      return true;
    });
  });
}

test('a password must be non-empty UTF-8', async () => {
  const passwordOf = async (content: string | Uint8Array) => {
    const path = await writeSecret('password', content);
    return (await checkSecrets(settingsOf({ 'nats-user': 'me', 'nats-password-file': path }))).faults[0]?.message;
  };

  assert.equal(await passwordOf('\n'), 'is empty');
  assert.equal(await passwordOf(Buffer.from([0x61, 0xff])), 'is not UTF-8');
});

test('all missing or invalid secret files are reported together', async () => {
  const settings = settingsOf({
    'api-token-file': join(DIRECTORY, 'nowhere'),
    'cluster-key-file': DIRECTORY,
    'nats-creds': join(await writeSecret('plain', KEY), 'below'),
  });

  const { faults } = await checkSecrets(settings);

  assert.deepEqual(
    faults.map(({ field, message }) => `${field} ${message}`),
    ['api-token-file does not exist', 'cluster-key-file is a directory', 'nats-creds does not exist'],
  );
});

test('world-readable secrets cause a warning, but certificates and files in a private directory do not', async () => {
  const token = await writeSecret('open-token', KEY, 0o644);
  const settings = settingsOf({
    'api-token-file': token,
    'cluster-key-file': await writeSecret('group-key', KEY, 0o640),
    'nats-tls-ca': await writeSecret('open-ca', PEM, 0o644),
  });

  const inPrivateDirectory = await readSecrets(settings);
  await chmod(DIRECTORY, 0o711);
  const inPublicDirectory = await readSecrets(settings).finally(() => chmod(DIRECTORY, 0o700));

  assert.deepEqual([inPrivateDirectory.apiToken, inPrivateDirectory.warnings], [KEY, []]);
  assert.equal(inPublicDirectory.warnings.length, 1);
  assert.match(
    inPublicDirectory.warnings[0] ?? '',
    /^--api-token-file .*open-token: every user of this machine can read it/,
  );
});

test('a new node refuses a world-readable cluster key until it gets mode 600, and an existing node still starts', async (t) => {
  const [key, dataDir] = [await writeSecret('open-key', KEY, 0o644), await mkdtemp(join(DIRECTORY, 'data-'))];
  const settings = settingsOf({ 'cluster-key-file': key, 'other-cluster-key-file': key, 'data-dir': dataDir });
  await chmod(DIRECTORY, 0o711);
  t.after(() => chmod(DIRECTORY, 0o700));

  const { faults } = await checkSecrets(settings);
  await chmod(key, 0o600);
  const { warnings } = await readSecrets(settings);
  await chmod(key, 0o644);
  await writeFile(join(dataDir, 'node.json'), '{}');
  const existing = await readSecrets(settings);

  assert.deepEqual(
    faults.map(({ field }) => field),
    ['cluster-key-file', 'other-cluster-key-file'],
  );
  assert.match(faults[0]?.message ?? '', /every user of this machine.*chmod 600/);
  assert.deepEqual([warnings.length, existing.warnings.length], [0, 2]);
});

test('secret files may have a BOM and CRLF', async () => {
  const fromWindows = (text: string) => Buffer.from(`\ufeff${text}\r\n`);
  const flags = {
    'api-token-file': await writeSecret('token', Buffer.from(`\ufeff${KEY}  \n`)),
    'cluster-key-file': await writeSecret('key', fromWindows(KEY)),
    'nats-user': 'me',
    'nats-password-file': await writeSecret('password', fromWindows('pass wörd')),
  };

  const { apiToken, clusterKey, nats } = await readSecrets(settingsOf(flags));
  const { nats: byCredentials } = await readSecrets(
    settingsOf({ 'nats-creds': await writeSecret('creds', fromWindows(CREDENTIALS)) }),
  );

  assert.deepEqual([apiToken, Buffer.from(clusterKey).toString(), nats.password], [KEY, KEY, 'pass wörd']);
  assert.equal(
    Buffer.from(byCredentials.creds ?? [])
      .toString()
      .trimEnd(),
    CREDENTIALS.trimEnd(),
  );
});

test('a key or token in UTF-16 is refused, and not read as different bytes', async () => {
  const marked = Buffer.from(`\ufeff${KEY}\r\n`, 'utf16le');

  for (const [flag, bytes] of [
    ['api-token-file', marked],
    ['cluster-key-file', marked],
    ['cluster-key-file', Buffer.from(KEY, 'utf16le').swap16()],
  ] as const)
    await assert.rejects(readSecrets(settingsOf({ [flag]: await writeSecret('wide', bytes) })), /is not UTF-8/);
});

test('errors in settings and in their files are reported together', async () => {
  const options = {
    slots: 'many',
    dataDir: 'data',
    natsUrl: 'nats://localhost',
    nodeName: 'n1',
    clusterKeyFile: '/nowhere',
  };

  const loading = loadSettings('server', options);

  await assert.rejects(loading, (error: CodedError) => {
    assert.deepEqual(
      error.faults.map(({ field }) => field),
      ['slots', 'cluster-key-file'],
    );
    return true;
  });
});

test('settings and secrets are loaded from both flags and the settings file', async () => {
  const config = await writeSecret(
    'config.json',
    JSON.stringify({ 'data-dir': 'data', 'node-name': 'n1', tag: { zone: 'a' } }),
  );
  const options = {
    config,
    natsUrl: 'nats://localhost',
    tag: ['my_role=web'],
    bootstrapExpect: '3',
    apiTokenFile: await writeSecret('token', KEY),
  };

  const { settings, secrets } = await loadSettings('server', options);

  assert.deepEqual([settings.nodeName, settings.tags, settings.bootstrapExpect], ['n1', { my_role: 'web' }, 3]);
  assert.equal(secrets.apiToken, KEY);
});

test('a password may start with the magic bytes of a compressed file', async () => {
  const path = await writeSecret('packed', 'BZhunter2-BZhunter2\n');

  const secrets = await readSecrets(settingsOf({ 'nats-user': 'node', 'nats-password-file': path }));

  assert.equal(secrets.nats.password, 'BZhunter2-BZhunter2');
});
