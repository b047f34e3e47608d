/**
 * A server prints one banner while it discovers its cluster (`describeSearch`), and one when it is ready
 * (`describeUp`).
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createIntlZones } from '../../src/jobs/schedule/time/intl-zones.ts';
import { describeSearch, describeUp } from '../../src/startup/banners.ts';
import { readSettings } from '../../src/startup/settings/read-settings.ts';

const ZONES = createIntlZones();

function bannersWith(
  flags: Readonly<Record<string, string>>,
  isService = false,
): { readonly discovery: string; readonly ready: string } {
  const baseFlags = { join: 's1', 'cluster-key-file': 'key', 'node-name': 's1', 'data-dir': '/data', ...flags };
  const settings = readSettings('server', { flags: baseFlags, environment: {}, file: undefined }, ZONES);
  const { host, port } = settings.http;
  const url = `http://${host.includes(':') ? `[${host}]` : host}:${port}`;
  const node = { url, address: `10.0.0.1:${port}`, directory: '/data', nats: 's2:4280' };
  return {
    discovery: describeSearch(settings, '0.1.0', '/data'),
    ready: describeUp('server', settings, '0.1.0', node, isService),
  };
}

test("the banner's join command contains exactly the settings that nodes must share", () => {
  const flags = { join: 's1,s2:99', cluster: 'demo', 'bootstrap-expect': '5', 'cluster-key-file': "/my keys/ann's" };

  const withDefaults = bannersWith({ slots: '0' });
  const unencrypted = bannersWith({ encryption: 'off' });
  const withCustomFlags = bannersWith(flags);

  assert.match(
    withDefaults.discovery,
    /begins with 3 servers.*\n {4}carillon server --join s1 --cluster-key-file key\n/,
  );
  assert.match(withDefaults.ready, /\n {4}carillon join-token create /);
  assert.match(unencrypted.discovery, /\n {4}carillon server --join s1 --cluster-key-file key --encryption off\n/);
  assert.match(unencrypted.ready, /\n {4}carillon agent --join s1 --cluster-key-file key --encryption off\n/);
  assert.ok(
    withCustomFlags.discovery.includes(
      "carillon server --join s1,s2:99 --cluster-key-file '/my keys/ann'\\''s' --cluster demo --bootstrap-expect 5\n",
    ),
    withCustomFlags.discovery,
  );
});

test("the banner shows the server's URL and how to get its token", () => {
  const withDefaults = bannersWith({});
  const withPortAndToken = bannersWith({ 'http-addr': '0.0.0.0:9000', 'api-token-file': 'token' });
  const onOneAddress = bannersWith({ 'http-addr': '10.0.0.1:8080' });
  const withoutAuth = bannersWith({ 'insecure-no-auth': 'true' });

  assert.match(withDefaults.ready, /Page {3}http:\/\/10\.0\.0\.1:8080\/ui\/\n/);
  assert.match(withDefaults.ready, /with:\n {4}export CARILLON_TOKEN=\$\(carillon cluster token key\)/);
  assert.match(
    withPortAndToken.ready,
    /CARILLON_URL=http:\/\/127\.0\.0\.1:9000\n {4}export CARILLON_TOKEN=\$\(cat token\)/,
  );
  assert.match(onOneAddress.ready, /with:\n {4}export CARILLON_URL=http:\/\/10\.0\.0\.1:8080\n/);
  assert.doesNotMatch(withoutAuth.ready, /CARILLON_TOKEN/);
});

test('a single server or a loopback-only server prints no join command', () => {
  assert.doesNotMatch(bannersWith({ 'bootstrap-expect': '1' }).discovery, /next machine/);
  const { discovery, ready } = bannersWith({ join: '127.0.0.1' });
  assert.doesNotMatch(discovery + ready, /--join/);
});

test('the banner shows the NATS server that the node is connected to, not the --join address', () => {
  assert.match(bannersWith({ join: 's1' }).ready, /^ {2}NATS {3}s2:4280$/m);
});

test('with encryption required, the banner shows the CA pin', () => {
  const flags = { join: 's1', 'cluster-key-file': 'key', 'node-name': 's1', encryption: 'required' };
  const settings = readSettings('server', { flags, environment: {}, file: undefined }, ZONES);
  const node = { address: '10.0.0.1:8080', directory: '/data', nats: 's1:4280', caPin: 'abc' };

  const onAllAddresses = describeUp('server', settings, '0.1.0', { ...node, url: 'https://0.0.0.0:8080' });
  const onOneAddress = describeUp('server', settings, '0.1.0', { ...node, url: 'https://10.0.0.1:8080' });

  assert.match(onAllAddresses, /TLS {4}https:\/\/10\.0\.0\.1:8080 with --ca-pin abc\n/);
  assert.match(onAllAddresses, /with:\n {4}export CARILLON_TOKEN/);
  assert.match(onOneAddress, /export CARILLON_URL=https:\/\/10\.0\.0\.1:8080 CARILLON_CA_PIN=abc\n/);
});

test('the banner omits the Ctrl-C hint when it goes to the systemd journal', () => {
  assert.match(bannersWith({}).ready, /Ctrl-C/);
  assert.doesNotMatch(bannersWith({}, true).ready, /Ctrl-C/);
});
