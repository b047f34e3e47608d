import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Command } from 'commander';
import { CodedError } from '../../../src/base/errors.ts';
import { createIntlZones } from '../../../src/jobs/schedule/time/intl-zones.ts';
import { addSettingOptions } from '../../../src/startup/setting-options.ts';
import type { NodeCommand } from '../../../src/startup/settings/definition.ts';
import { readSettings, type SettingSources } from '../../../src/startup/settings/read-settings.ts';
import type { NodeSettings } from '../../../src/startup/settings/table.ts';

const ZONES = createIntlZones();
const REQUIRED_FLAGS = { 'nats-url': 'nats://127.0.0.1:4222', 'data-dir': 'data', 'node-name': 'n1' };
const REMOTE = { ...REQUIRED_FLAGS, 'nats-url': 'nats://nats.example:4222' };

function settingsOf(node: NodeCommand, given: Partial<SettingSources>): NodeSettings {
  return readSettings(
    node,
    { flags: {}, environment: {}, file: undefined, hostName: 'host7.example', ...given },
    ZONES,
  );
}

/** Returns the lines of the validation error. */
function errorsOf(node: NodeCommand, given: Partial<SettingSources>): string[] {
  try {
    settingsOf(node, given);
  } catch (error) {
    assert.ok(error instanceof CodedError && error.code === 'settings', String(error));
    assert.equal(error.faults.length, error.message.split('\n').length);
    return error.message.split('\n');
  }
  return [];
}

test('`carillon dev` requires no settings and runs standalone', () => {
  const { nodeName, cluster, http, dataDir, natsUrl, bootstrapExpect } = settingsOf('dev', {});

  assert.deepEqual([nodeName, cluster, dataDir, natsUrl, bootstrapExpect], ['dev', 'dev', '', '', null]);
  assert.deepEqual(http, { host: '127.0.0.1', port: 8080 });
});

test('a server or agent requires --nats-url or --join', () => {
  for (const node of ['server', 'agent'] as const) {
    const [nats, ...others] = errorsOf(node, {});

    assert.match(nats ?? '', /^nats-url: is required: set --nats-url or CARILLON_NATS_URL; allowed: nats:.* --join/);
    assert.deepEqual(others, []);
  }
});

test('with --join and a key, all other settings have defaults', () => {
  const flags = { join: 's1', 'cluster-key-file': 'key' };

  const server = settingsOf('server', { flags, isRoot: true });
  const agent = settingsOf('agent', { flags, isRoot: true });
  const explicit = settingsOf('server', {
    flags: { ...flags, 'bootstrap-expect': '5', 'http-addr': '10.0.0.1:80' },
  });

  assert.deepEqual([server.nodeName, server.cluster, server.dataDir], ['host7', 'carillon', '/var/lib/carillon']);
  assert.deepEqual([server.bootstrapExpect, server.http], [3, { host: '::', port: 8080 }]);
  assert.deepEqual(server.natsPeers, ['s1:4280']);
  assert.deepEqual([agent.http, agent.natsPeers], [null, ['s1:4280']]);
  assert.deepEqual([explicit.bootstrapExpect, explicit.http], [5, { host: '10.0.0.1', port: 80 }]);
});

test('without authentication, a server listens on IPv6 only on request', () => {
  const flags = { join: 's1', 'cluster-key-file': 'key', 'insecure-no-auth': true };

  assert.deepEqual(settingsOf('server', { flags }).http, { host: '0.0.0.0', port: 8080 });
  assert.deepEqual(settingsOf('server', { flags: { ...flags, 'http-addr': ':80' } }).http, { host: '::', port: 80 });
});

test('--join accepts host names and addresses, and cannot be combined with other NATS settings', () => {
  const joinSources = (text: string, others = {}) => ({ flags: { join: text, 'cluster-key-file': 'key', ...others } });

  assert.deepEqual(settingsOf('agent', joinSources('s1, 10.0.0.2:99\n[fd00::1]')).join, [
    's1:4280',
    '10.0.0.2:99',
    '[fd00::1]:4280',
  ]);
  assert.match(errorsOf('agent', joinSources('nats://s1'))[0] ?? '', /^join: "nats:\/\/s1" is not allowed/);
  assert.match(
    errorsOf('agent', joinSources('s1', { 'nats-peers': 's1' }))[0] ?? '',
    /^nats-peers and join: cannot be used together/,
  );
  assert.match(errorsOf('server', { flags: { join: 's1' } })[0] ?? '', /^cluster-key-file: is required.*cluster key/);
});

test("the data directory defaults to the user's state directory, but an empty value is rejected", () => {
  const directoryOf = (environment: SettingSources['environment'], isRoot = false) => {
    const { 'data-dir': _, ...flags } = REQUIRED_FLAGS;
    return settingsOf('agent', { flags, environment, isRoot }).dataDir;
  };

  assert.equal(directoryOf({ HOME: '/people/ann' }), '/people/ann/.local/state/carillon');
  assert.equal(directoryOf({ HOME: '/people/ann', XDG_STATE_HOME: '/state' }), '/state/carillon');
  assert.equal(directoryOf({ HOME: '/people/root' }, true), '/var/lib/carillon');
  assert.equal(directoryOf({ HOME: '/', STATE_DIRECTORY: '/var/lib/private/c:/b' }), '/var/lib/private/c');
  assert.match(errorsOf('agent', { flags: { ...REQUIRED_FLAGS, 'data-dir': '' } }).join(), /^data-dir: is required/);
});

test('legacy spellings of the default time zone are accepted, and an unknown zone is rejected', () => {
  for (const zone of ['europe/london', 'JST', 'BST', 'SystemV/PST8'])
    assert.equal(settingsOf('dev', { flags: { 'default-zone': zone } }).defaultZone, zone);
  const lines = errorsOf('dev', { flags: { 'default-zone': 'Europe/Lodnon' } });

  assert.match(lines.join(), /^default-zone: "Europe\/Lodnon" is not a known time zone: did you mean Europe\/London\?/);
});

test('a required setting with an empty value is reported as missing', () => {
  const lines = errorsOf('agent', { flags: REQUIRED_FLAGS, environment: {}, file: undefined });
  const empty = errorsOf('agent', { flags: { ...REQUIRED_FLAGS, 'nats-url': '' } });

  assert.deepEqual(lines, []);
  assert.match(empty.join('\n'), /^nats-url: is required/);
});

test('by default, a server is named after its host, serves HTTP on loopback and uses the documented lease duration', () => {
  const { 'node-name': _, ...flags } = REQUIRED_FLAGS;

  const settings = settingsOf('server', { flags });

  assert.deepEqual([settings.nodeName, settings.cluster], ['host7', 'carillon']);
  assert.deepEqual(settings.http, { host: '127.0.0.1', port: 8080 });
  assert.deepEqual([settings.leaseMs, settings.leaseMarginMs], [5_000, 2_000]);
  assert.equal(settings.bootstrapExpect, null);
});

test('an agent serves HTTP only if http-addr is set', () => {
  const withoutHttp = settingsOf('agent', { flags: REQUIRED_FLAGS });
  const withHttp = settingsOf('agent', { flags: { ...REQUIRED_FLAGS, 'http-addr': '[::1]:9000' } });

  assert.equal(withoutHttp.http, null);
  assert.deepEqual(withHttp.http, { host: '::1', port: 9_000 });
});

test('--node-name is required if the host name is not a valid node name', () => {
  const { 'node-name': _, ...flags } = REQUIRED_FLAGS;

  const fromMixedCase = settingsOf('agent', { flags, hostName: 'Web-1.Example' });
  const lines = errorsOf('agent', { flags, hostName: 'größe' });

  assert.equal(fromMixedCase.nodeName, 'web-1');
  assert.match(
    lines.join('\n'),
    /^node-name: "größe" is the host name, which is not a valid node name: set one with --node/,
  );
});

test('a flag overrides an environment variable, which overrides the settings file', () => {
  const file = { slots: 1, cluster: 'c-file', tag: { zone: 'a' } };
  const environment = { CARILLON_SLOTS: '2', CARILLON_CLUSTER: 'c-variable' };

  const settings = settingsOf('agent', { flags: { ...REQUIRED_FLAGS, slots: '3' }, environment, file });

  assert.deepEqual([settings.slots, settings.cluster, settings.tags], [3, 'c-variable', { zone: 'a' }]);
  assert.deepEqual([...settings.given].sort(), ['cluster', 'data-dir', 'nats-url', 'node-name', 'slots', 'tag']);
});

test('whitespace around tags in an environment variable is trimmed', () => {
  const environment = { CARILLON_TAG: 'my_role=web, zone = a,\n query=a=b ' };

  const { tags } = settingsOf('agent', { flags: REQUIRED_FLAGS, environment });

  assert.deepEqual(tags, { my_role: 'web', zone: 'a', query: 'a=b' });
});

test('a setting that belongs to another command is rejected in the settings file, but ignored in the environment', () => {
  const file = { 'bootstrap-expect': 3, colour: 'red' };
  const environment = { CARILLON_BOOTSTRAP_EXPECT: '3' };

  const lines = errorsOf('agent', { flags: REQUIRED_FLAGS, file });
  const settings = settingsOf('agent', { flags: REQUIRED_FLAGS, environment });

  assert.match(lines[0] ?? '', /^bootstrap-expect: 3 is not a setting of agent; allowed: node-name, /);
  assert.match(lines[1] ?? '', /^colour: "red" is not a setting; allowed: /);
  assert.equal(settings.bootstrapExpect, null);
});

for (const [name, text, key, value] of [
  ['bootstrap-expect', '1', 'bootstrapExpect', 1],
  ['bootstrap-expect', '7', 'bootstrapExpect', 7],
  ['bootstrap-expect', '8', 'bootstrapExpect', undefined],
  ['bootstrap-expect', '0', 'bootstrapExpect', undefined],
  ['lease', '2s', 'leaseMs', 2_000],
  ['lease', '1.9s', 'leaseMs', undefined],
  ['lease', '11m', 'leaseMs', undefined],
  ['lease-margin', '500ms', 'leaseMarginMs', 500],
  ['lease-margin', '-1s', 'leaseMarginMs', undefined],
  ['nats-url', 'nats://localhost,tls://127.0.0.1:4223', 'natsUrl', 'nats://localhost,tls://127.0.0.1:4223'],
  ['nats-url', 'nats://localhost,', 'natsUrl', undefined],
  ['nats-url', 'http://localhost', 'natsUrl', undefined],
  ['http-addr', 'localhost:65536', 'http', undefined],
  ['http-addr', '', 'http', undefined],
  ['advertise-addr', ':8080', 'advertise', undefined],
  ['advertise-addr', 'web-1:80', 'advertise', { host: 'web-1', port: 80 }],
  ['advertise-addr', 'web-1:0', 'advertise', undefined],
  ['advertise-addr', 'web-1', 'advertise', undefined],
  ['slots', '0', 'slots', 0],
  ['slots', '', 'slots', undefined],
  ['threads', '3', 'threads', undefined],
  ['drain-timeout', '0s', 'drainMs', 0],
  ['inherit-env', 'yes', 'inheritEnv', undefined],
  ['job-nice', '19', 'jobNice', 19],
  ['job-nice', '-1', 'jobNice', undefined],
  ['default-targets', '1000', 'defaultTargets', 1_000],
  ['keep-fires', '59m', 'keepFiresMs', undefined],
] as const) {
  test(`a server ${value === undefined ? 'rejects' : 'accepts'} --${name} '${text}'`, () => {
    const flags = { ...REQUIRED_FLAGS, [name]: text };

    if (value === undefined) {
      const lines = errorsOf('server', { flags });

      assert.equal(lines.length, 1);
      assert.match(lines[0] ?? '', new RegExp(`^${name}: "${text}" is not allowed; allowed: `));
    } else assert.deepEqual(settingsOf('server', { flags })[key], value);
  });
}

test('nats-url may be a list in the settings file', () => {
  const { 'nats-url': _, ...flags } = REQUIRED_FLAGS;

  const settings = settingsOf('agent', { flags, file: { 'nats-url': ['nats://127.0.0.1:1', 'nats://127.0.0.1:2'] } });

  assert.equal(settings.natsUrl, 'nats://127.0.0.1:1,nats://127.0.0.1:2');
});

test('the error for an invalid address does not reveal the password in it', () => {
  const urls = ['nats://me:hunter2@host:port', 'http://me:hunter2@host', 'nats://a,http://me:hun,ter/2@host'];

  for (const url of urls) {
    const lines = [
      ...errorsOf('server', { flags: { ...REQUIRED_FLAGS, 'nats-url': url } }),
      ...errorsOf('server', { flags: REQUIRED_FLAGS, file: { 'nats-urls': [url] } }),
    ];

    assert.equal(lines.length, 2);
    assert.doesNotMatch(lines.join('\n'), /hunter2|ter\/2/);
  }
});

for (const [what, node, flags, expected] of [
  [
    'a built-in tag',
    'agent',
    { ...REQUIRED_FLAGS, tag: 'my_role=web\nversion=7' },
    [/^tag: "version=7" cannot be set: version is a built-in tag; allowed: any other name$/],
  ],
  [
    'non-loopback HTTP without a token',
    'server',
    { ...REQUIRED_FLAGS, 'http-addr': '0.0.0.0:8080' },
    [/^http-addr: .*--api-token/],
  ],
  [
    'non-loopback HTTP with a token',
    'server',
    { ...REQUIRED_FLAGS, 'http-addr': '0.0.0.0:8080', 'api-token-file': 'f' },
    [],
  ],
  [
    'non-loopback HTTP on an agent',
    'agent',
    { ...REQUIRED_FLAGS, 'http-addr': '[::]:8080' },
    [/^http-addr: ":::8080" is not loop/],
  ],
  ['HTTP on all addresses, as Go writes it', 'dev', { 'http-addr': ':8080' }, [/^http-addr: ":::8080" is not loop/]],
  ['HTTP on all addresses with a token', 'dev', { 'http-addr': ':8080', 'api-token-file': 'f' }, []],
  [
    'non-loopback HTTP in dev',
    'dev',
    { 'http-addr': '10.0.0.1:8080' },
    [/^http-addr: .*--api-token.*--insecure-no-auth/],
  ],
  ['non-loopback HTTP in dev with a token', 'dev', { 'http-addr': '10.0.0.1:8080', 'api-token-file': 'f' }, []],
  [
    'advertise-addr on an agent without HTTP',
    'agent',
    { ...REQUIRED_FLAGS, 'advertise-addr': 'a1:8080' },
    [/^http-addr: is required with advertise-addr; allowed: --http-addr and/],
  ],
  [
    'remote NATS without credentials or key',
    'server',
    REMOTE,
    [/^nats-url: "nats\.example:4222" is not/, /^cluster-key-file: is required/],
  ],
  ['remote NATS with credentials only', 'agent', { ...REMOTE, 'nats-creds': 'f' }, [/^cluster-key-file: is required/]],
  ['remote NATS with a key only', 'agent', { ...REMOTE, 'cluster-key-file': 'f' }, [/^nats-url: .*--nats-creds/]],
  ['remote NATS with credentials and a key', 'agent', { ...REMOTE, 'nats-creds': 'f', 'cluster-key-file': 'f' }, []],
  [
    'remote NATS with user and password',
    'server',
    { ...REMOTE, 'nats-user': 'u', 'nats-password-file': 'f', 'cluster-key-file': 'f' },
    [],
  ],
  [
    'remote NATS with a certificate',
    'server',
    { ...REMOTE, 'nats-tls-cert': 'f', 'nats-tls-key': 'f', 'cluster-key-file': 'f' },
    [],
  ],
  [
    'one remote NATS among several',
    'server',
    { ...REQUIRED_FLAGS, 'nats-url': 'nats://localhost,nats://10.1.1.1' },
    [/^nats-url: "10\.1\.1\.1:4222"/, /^cluster-key-file: is required/],
  ],
  [
    'remote NATS with a user in its URL, and the key',
    'agent',
    { ...REQUIRED_FLAGS, 'nats-url': 'nats://u:p@nats.example', 'cluster-key-file': 'f' },
    [],
  ],
  [
    'remote NATS in dev without credentials',
    'dev',
    { 'nats-url': 'nats://10.1.1.1' },
    [/^nats-url: .*set credentials/],
  ],
  ['remote NATS in dev with a token', 'dev', { 'nats-url': 'nats://secret@10.1.1.1' }, []],
  [
    'no authentication, with insecure-no-auth',
    'server',
    { ...REMOTE, 'http-addr': '0.0.0.0:80', 'insecure-no-auth': 'true' },
    [],
  ],
  [
    'a user without a password',
    'agent',
    { ...REQUIRED_FLAGS, 'nats-user': 'u' },
    [/^nats-password-file: is required with nats-user/],
  ],
  ['a password without a user', 'agent', { ...REQUIRED_FLAGS, 'nats-password-file': 'f' }, [/^nats-user: is required/]],
  [
    'a certificate without its key',
    'agent',
    { ...REQUIRED_FLAGS, 'nats-tls-cert': 'f' },
    [/^nats-tls-key: is required/],
  ],
  [
    'two kinds of credentials',
    'dev',
    { 'nats-url': 'nats://u:p@localhost', 'nats-creds': 'f' },
    [/^credentials for NATS: are given in more than one way/],
  ],
] as const) {
  test(`settings validation ${expected.length === 0 ? 'accepts' : 'rejects'} ${what}`, () => {
    const lines = errorsOf(node, { flags });

    assert.equal(lines.length, expected.length, lines.join('\n'));
    for (const [index, pattern] of expected.entries()) assert.match(lines[index] ?? '', pattern);
  });
}

test('an unparsable setting causes no follow-on errors', () => {
  const flags = { ...REQUIRED_FLAGS, 'nats-url': 'nowhere', 'http-addr': 'nowhere', slots: 'many' };

  const lines = errorsOf('server', { flags });

  assert.deepEqual(
    lines.map((line) => line.split(':')[0]),
    ['http-addr', 'slots', 'nats-url'],
  );
});

test('values are trimmed, keywords are case-insensitive, and null in the file means unset', () => {
  const environment = { CARILLON_INHERIT_ENV: 'True', CARILLON_LOG_LEVEL: 'WARN ', CARILLON_DEFAULT_TARGETS: 'All' };
  const file = { cluster: null, slots: ' 4', 'http-addr': ' 127.0.0.1:20650 ', 'drain-timeout': '5s ' };

  const settings = settingsOf('dev', { environment, file });

  const { inheritEnv, logLevel, defaultTargets, cluster, slots, http, drainMs } = settings;
  assert.deepEqual([inheritEnv, logLevel, defaultTargets, cluster, slots], [true, 'warn', 'all', 'dev', 4]);
  assert.deepEqual([http, drainMs], [{ host: '127.0.0.1', port: 20_650 }, 5_000]);
});

test('OTEL_EXPORTER_OTLP_ENDPOINT sets the default collector, and is ignored if invalid', () => {
  const endpointOf = (otelEndpoint: string, carillonEndpoint?: string) => {
    const environment = {
      OTEL_EXPORTER_OTLP_ENDPOINT: otelEndpoint,
      ...(carillonEndpoint === undefined ? {} : { CARILLON_OTEL_ENDPOINT: carillonEndpoint }),
    };
    return settingsOf('agent', { flags: REQUIRED_FLAGS, environment }).otelEndpoint;
  };

  assert.equal(endpointOf('http://127.0.0.1:4318/'), 'http://127.0.0.1:4318');
  assert.equal(endpointOf('http://127.0.0.1:4318', ''), '');
  assert.equal(endpointOf('collector:4317'), '');
});

test('Datadog tags may be written as name:value or name=value', () => {
  const tagsOf = (tags: string[]) => settingsOf('dev', { flags: { 'dog-statsd-tags': tags } }).dogStatsdTags;

  assert.deepEqual(tagsOf(['env:prod', 'team=ops, night']), ['env:prod', 'team:ops', 'night']);
  assert.match(
    errorsOf('dev', { flags: { 'dog-statsd-tags': 'a|b' } }).join(),
    /^dog-statsd-tags: "a\|b" is not allowed/,
  );
});

test('nats-peers takes host names and requires the cluster key', () => {
  const { 'nats-url': _, ...flags } = REQUIRED_FLAGS;
  const withKey = { ...flags, 'cluster-key-file': 'key' };
  const peerErrors = (text: string, given = withKey) => errorsOf('server', { flags: { ...given, 'nats-peers': text } });

  const settings = settingsOf('server', { flags: { ...withKey, 'nats-peers': 's1, s2:4300\n[fd00::1]' } });

  assert.deepEqual(settings.natsPeers, ['s1:4222', 's2:4300', '[fd00::1]:4222']);
  assert.match(
    peerErrors('nats://s1')[0] ?? '',
    /^nats-peers: "nats:\/\/s1" is not allowed; allowed: comma-separated addresses of all servers/,
  );
  assert.match(peerErrors('me:secret@s1')[0] ?? '', /^nats-peers: /);
  assert.match(peerErrors('s1', flags as typeof withKey)[0] ?? '', /^cluster-key-file: is required with nats-peers/);
  assert.match(peerErrors('s1', { ...withKey, ...REQUIRED_FLAGS })[0] ?? '', /cannot be used together/);
  const withLogin = { ...withKey, 'nats-user': 'node', 'nats-password-file': 'password' };
  for (const given of [withLogin, { ...withKey, 'nats-user': 'node' }]) {
    const [error = '', ...otherErrors] = peerErrors('s1', given);
    assert.match(error, /^credentials for NATS: cannot be used with nats-peers/);
    assert.deepEqual(otherErrors, []);
  }
});

test('an invalid Datadog tag is rejected even among valid ones', () => {
  const lines = errorsOf('dev', { flags: { 'dog-statsd-tags': ['env:prod', 'a|b'] } });

  assert.match(lines.join(), /^dog-statsd-tags: .*a\|b.* is not allowed/);
});

test('literal-payloads is accepted but not advertised, and turning it off is refused with the upgrade step', () => {
  const errorsWith = (value: string) => errorsOf('dev', { environment: { CARILLON_LITERAL_PAYLOADS: value } });

  assert.deepEqual(errorsWith('true'), []);
  assert.match(errorsWith('false').join(), /always literal: move secret references from payloads into the job/);
  assert.doesNotMatch(addSettingOptions(new Command(), 'server').helpInformation(), /literal/);
});
