import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { noMetrics } from '../../../src/base/telemetry.ts';
import type { Encryption } from '../../../src/cluster/tls/cluster-ca.ts';
import { ClusterCertificate } from '../../../src/startup/cluster-certificate.ts';
import { openNatsEncryption } from '../../../src/startup/nats/nats-encryption.ts';
import { RecordingLog } from '../../actors/harness.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { temporaryDirectory } from '../../helpers/dev-node.ts';

const DAY_MS = 86_400_000;

/** Each fake certificate is a string that holds its hosts and expiry. */
async function startCertificate() {
  const [clock, log] = [new VirtualClock(), new RecordingLog()];
  const machine = { hosts: ['s1'], isBroken: false };
  const certificate = await ClusterCertificate.start({
    issue: (hosts, untilMs) =>
      machine.isBroken
        ? Promise.reject(new Error('out of memory'))
        : Promise.resolve({ cert: hosts.join(), key: String(untilMs) }),
    hosts: () => machine.hosts,
    ...{ plainFrom: 'loopback', clock, log, metrics: noMetrics },
  });
  const renewed: string[] = [];
  certificate.onRenewed(({ cert }) => renewed.push(cert));
  const advance = async (ms: number): Promise<void> => {
    clock.advance(ms);
    await turn();
  };
  const daysLeft = (): number => Math.round((Number(certificate.pair.key) - clock.now()) / DAY_MS);
  return { clock, log, machine, renewed, advance, daysLeft };
}

test('a server renews its certificate daily, and when it has a new address', async () => {
  const { machine, renewed, advance, daysLeft } = await startCertificate();

  await advance(DAY_MS - 10_000);
  assert.deepEqual(renewed, []);
  await advance(10_000);
  machine.hosts = ['s1', '10.0.0.9'];
  await advance(6_000);

  assert.deepEqual(renewed, ['s1', 's1,10.0.0.9']);
  assert.equal(daysLeft(), 90);
});

test('after a clock jump in either direction, a server has a valid certificate within seconds', async () => {
  const { clock, advance, daysLeft } = await startCertificate();

  for (const days of [400, -4_000]) {
    clock.skewMs = days * DAY_MS;
    await advance(6_000);

    assert.equal(daysLeft(), 90);
  }
});

test('a failed certificate renewal logs a warning and is retried, while the old certificate stays in use', async () => {
  const { log, machine, advance, daysLeft } = await startCertificate();

  machine.isBroken = true;
  await advance(3 * DAY_MS);
  assert.equal(daysLeft(), 87);
  assert.match(JSON.stringify(log), /keeps its old certificate: out of memory/);
  machine.isBroken = false;
  await advance(66_000);

  assert.equal(daysLeft(), 90);
});

test('with `encryption: optional`, NATS routes use TLS once all members support it, even after a restart, until a member turns encryption off', async () => {
  const dataDir = await temporaryDirectory();
  const certificate = { pair: { cert: 'cert', key: 'key' }, onRenewed: () => {} };
  const start = (encryption: Encryption) =>
    openNatsEncryption({ encryption, dataDir, natsTlsCert: '' }, certificate, ['ca'], new RecordingLog());
  const encryptsRoutesWith = async (mode: Encryption, ...peerModes: readonly (string | undefined)[]) => {
    const encryption = start(mode);
    encryption?.observe(peerModes);
    return (await encryption?.writeFiles())?.encryptsRoutes;
  };

  assert.equal(await encryptsRoutesWith('optional', 'optional', 'off'), false);
  assert.equal(await encryptsRoutesWith('optional', 'optional', undefined), false);
  assert.equal(await encryptsRoutesWith('optional', 'optional', 'optional'), true);
  assert.equal(await encryptsRoutesWith('optional', undefined, undefined), true);
  assert.equal(await encryptsRoutesWith('optional', 'required', 'off'), false);
  assert.equal(await encryptsRoutesWith('optional', 'required', undefined), true);
  assert.equal(await encryptsRoutesWith('required', 'off', 'off'), true);
  assert.equal(start('off'), null);
  assert.equal(await encryptsRoutesWith('optional', undefined, undefined), false);
});
