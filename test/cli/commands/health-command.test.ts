import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { openStartupServer } from '../../../src/startup/startup-server.ts';
import { FakeBackend, fakeContext } from '../../api/fake-backend.ts';
import { freePort } from '../../helpers/free-port.ts';
import { startWebReceiver } from '../../helpers/web-receiver.ts';
import { carillon } from '../cli.ts';

test('a server is unhealthy while its cluster is forming, and reports what it waits for', async () => {
  const { log, metrics } = fakeContext(new FakeBackend());
  const server = await openStartupServer(
    { host: '127.0.0.1', port: 0 },
    {
      nodeName: 's1',
      apiToken: null,
      certificate: null,
      log,
      metrics: Object.assign(metrics, { text: async () => '' }),
    },
  );
  after(() => server.close());
  server.setReason('the reason');

  const { code, out } = await carillon(['health', '--url', `http://127.0.0.1:${server.address.port}`]);

  assert.deepEqual([code, out], [1, 'unhealthy\n  waits for its cluster to be ready: the reason\n']);
});

test('if the HTTP port is closed, `health` explains that agents need --http-addr and suggests another command', async () => {
  const address = `127.0.0.1:${await freePort()}`;

  const byHttp = await carillon(['health', '--url', `http://${address}`]);
  const byNats = await carillon(['health', '--url', `nats://${address}`]);

  assert.deepEqual([byHttp.code, byNats.code], [125, 125]);
  assert.match(
    byHttp.error,
    /nothing listens there.*\nif this is an agent: .* --http-addr.* carillon cluster members --url /,
  );
  assert.doesNotMatch(byNats.error, /agent/);
});

test('with warnings, `health` does not tell people that all is well, while scripts still read "healthy"', async (t) => {
  const node = await startWebReceiver(() => [200, '[+] problems ok: failed backups\nready\n']);
  t.after(() => node.close());

  const forPeople = await carillon(['health', '--url', node.url], { isTerminal: true });
  const forScripts = await carillon(['health', '--url', node.url]);

  assert.deepEqual([forPeople.code, forPeople.out], [0, 'ready, but with 1 warning\n']);
  assert.deepEqual(forScripts, { code: 0, out: 'healthy\n', error: 'warning: problems: failed backups\n' });
});
