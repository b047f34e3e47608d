import assert from 'node:assert/strict';
import { copyFile, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { type Log, noMetrics, silentLog } from '../../src/base/telemetry.ts';
import { HttpCertificate } from '../../src/startup/http-certificate.ts';
import { readCertificate, SecretFileReader } from '../../src/startup/secrets.ts';
import { VirtualClock } from '../base/virtual-clock.ts';
import { makeCertificates } from '../helpers/certificates.ts';

const DAY_MS = 86_400_000;
const directory = await mkdtemp(join(tmpdir(), 'carillon-certificate-'));
after(() => rm(directory, { recursive: true }));
await makeCertificates(directory, 'IP:127.0.0.1');
const fileOf = (name: string) => join(directory, name);
const settings = { httpTlsCert: fileOf('live.crt'), httpTlsKey: fileOf('live.key') };

/** Installs the certificate of `owner` at the node's configured paths. */
async function installCertificate(owner: string, extensions = ['crt', 'key']): Promise<void> {
  for (const extension of extensions) await copyFile(fileOf(`${owner}.${extension}`), fileOf(`live.${extension}`));
}

async function setup() {
  await installCertificate('server');
  const lines: string[] = [];
  const write = (message: string) => void lines.push(message);
  const log: Log = { ...silentLog, info: write, warn: write, error: write };
  const pair = await readCertificate(new SecretFileReader(), settings);
  assert.ok(pair);
  const clock = new VirtualClock(Date.now());
  const certificate = new HttpCertificate(settings, pair, { log, clock });
  const renewals: string[] = [];
  certificate.onRenewed(({ cert }) => void renewals.push(cert));
  return { certificate, clock, lines, renewals, originalCert: pair.cert };
}

test('a certificate is reloaded once it matches its key, and a half-finished update logs no error', async () => {
  const { certificate, lines, renewals, originalCert } = await setup();

  await installCertificate('node', ['crt']);
  await certificate.reload();
  const duringUpdate = [certificate.pair.cert, ...lines];
  await installCertificate('node', ['key']);
  await certificate.reload();
  await certificate.reload();

  assert.deepEqual(duringUpdate, [originalCert]);
  assert.deepEqual(renewals, [certificate.pair.cert]);
  assert.notEqual(certificate.pair.cert, originalCert);
  assert.deepEqual(lines, ['HTTPS has a new certificate']);
});

test('if the new certificate file is invalid, the old certificate stays in use and the error is logged once', async () => {
  const { certificate, lines, renewals, originalCert } = await setup();

  await writeFile(settings.httpTlsCert, '-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n');
  for (let polls = 0; polls < 4; polls += 1) await certificate.reload();

  assert.deepEqual([certificate.pair.cert, renewals], [originalCert, []]);
  assert.equal(lines.length, 1);
  assert.match(lines[0] ?? '', /^HTTPS keeps its old certificate: http-tls-cert: .*live\.crt" contains no usable cert/);
});

test('a metric reports the days until the certificate expires', async () => {
  const { certificate, clock } = await setup();
  const days: number[] = [];
  const metrics = {
    ...noMetrics,
    gauge: (_name: string, value: number) => void days.push(Math.round(value * 10) / 10),
  };

  certificate.watch(metrics);
  clock.skewMs = 1.7 * DAY_MS;
  certificate.watch(metrics);
  clock.skewMs += DAY_MS;
  certificate.watch(metrics);

  assert.deepEqual(days, [2, 0.3, -0.7]);
});

for (const [what, arrange, expected] of [
  ['the key of another certificate', () => copyFile(fileOf('ca.key'), settings.httpTlsKey), 'belongs to another cert'],
  ['a certificate in place of the key', () => copyFile(fileOf('ca.crt'), settings.httpTlsKey), 'holds no private key'],
  ['a certificate that is not PEM', () => writeFile(settings.httpTlsCert, 'x'), 'is not PEM'],
  ['no file', () => rm(settings.httpTlsCert), 'does not exist'],
] as const) {
  test(`loading the HTTPS certificate fails with ${what}`, async () => {
    await installCertificate('server');
    await arrange();
    const files = new SecretFileReader();

    const pair = await readCertificate(files, settings);

    assert.equal(pair, undefined);
    assert.ok(files.faults[0]?.message.startsWith(expected), files.faults[0]?.message);
  });
}
