import assert from 'node:assert/strict';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { ExpiryWatch } from '../../../src/monitoring/outlook/expiry-watch.ts';
import { DAY_MS } from '../../../src/base/time-units.ts';
import { caCertificateOf } from '../../../src/cluster/tls/worker-issuer.ts';
import { credentialExpiries } from '../../../src/startup/outlook/credential-expiries.ts';
import { makeCertificates } from '../../helpers/certificates.ts';

function credentialsWith(claims: object): string {
  const jwt = [{ typ: 'JWT' }, claims, 'signature'].map((part) =>
    Buffer.from(JSON.stringify(part)).toString('base64url'),
  );
  return `-----BEGIN NATS USER JWT-----\n${jwt.join('.')}\n------END NATS USER JWT------\n`;
}

test('certificates and credentials are logged daily from the last fifth of their lifetime until they are renewed', async (context) => {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-expiries-'));
  context.after(() => rm(directory, { recursive: true }));
  const fileOf = (name: string): string => join(directory, name);
  await makeCertificates(directory, 'IP:127.0.0.1');
  // A certificate that never expires must not hide the others in its file.
  const lasting = await caCertificateOf(new Uint8Array(32).fill(7));
  await writeFile(fileOf('ca.crt'), lasting, { flag: 'a' });
  const http = { pair: { cert: lasting + (await readFile(fileOf('server.crt'), 'utf8')), key: '' } };
  let nowMs = Date.now();
  const claims = { iat: nowMs / 1_000, exp: (nowMs + 2 * DAY_MS) / 1_000 };
  for (const name of ['nats', 'jetstream']) await writeFile(fileOf(name), credentialsWith(claims));
  const settings = {
    nodeName: 's1',
    natsTlsCert: fileOf('node.crt'),
    natsTlsCa: fileOf('ca.crt'),
    natsCreds: fileOf('nats'),
    jetstreamCreds: fileOf('jetstream'),
  };
  const lines: string[] = [];
  const watch = new ExpiryWatch({
    sources: credentialExpiries(settings, { http, cluster: null }),
    clock: { now: () => nowMs },
    metrics: { replace() {} },
    log: { warn: (line) => lines.push(line.replace(/^the | of s1| at .*/g, '')) },
  });
  const loggedAfter = async (days: number): Promise<string[]> => {
    nowMs += days * DAY_MS;
    await watch.refresh();
    return lines.splice(0).sort();
  };

  const before = [await loggedAfter(1.5), await loggedAfter(0.2), await loggedAfter(0.2)];
  await writeFile(fileOf('nats'), credentialsWith({ iat: 1 }));
  await rm(fileOf('node.crt'));
  const later = [await loggedAfter(0.2), await loggedAfter(1)];

  const unrenewed = ['HTTPS certificate', 'JetStream user JWT', 'NATS CA', 'NATS certificate'];
  assert.deepEqual(before, [[], [...unrenewed, 'NATS user JWT'].map((what) => `${what} expires`), []]);
  assert.deepEqual(later, Array(2).fill(unrenewed.map((what) => `${what} expired`)));
});
