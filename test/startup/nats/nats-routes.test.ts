/** The choice of a route's login, at the route port of a real `nats-server`. */
import assert from 'node:assert/strict';
import { acceptsRouteLogin } from '../../../src/cluster/links/system-route-login.ts';
import { NatsRoutes } from '../../../src/startup/nats/nats-routes.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { makeCertificates } from '../../helpers/certificates.ts';
import { temporaryDirectory } from '../../helpers/dev-node.ts';
import { freePort } from '../../helpers/free-port.ts';
import { startNatsServer } from '../../helpers/nats-server.ts';
import { test } from '../../helpers/slow.ts';

const OLD = { user: 'old', password: 'one' };
const NEW = { user: 'new', password: 'two' };

function clusterConfig(listen: string, authorization: object, tls?: object): string {
  return `cluster: ${JSON.stringify({ name: 'main', listen, authorization, tls })}`;
}

test('a peer is dialled only with the login that it last accepted', { slow: true }, async (context) => {
  const [address, clock] = [`127.0.0.1:${await freePort()}`, new VirtualClock()];
  const server = await startNatsServer({ config: clusterConfig(address, OLD) });
  context.after(() => server.stop());
  const routes = new NatsRoutes({
    logins: [NEW, OLD],
    accepts: (at, login) => acceptsRouteLogin({ ...login, address: at, cluster: 'main', tls: undefined, servers: [] }),
    clock,
  });
  const [oldUrl, newUrl] = [`nats://old:one@${address}`, `nats://new:two@${address}`];

  const updating = routes.update([address]);
  assert.deepEqual(routes.urls, []);
  await updating;
  assert.deepEqual(routes.urls, [oldUrl]);
  await server.stop();
  clock.advance(1_000);
  for (const _repair of [1, 2]) await routes.repair(address);
  assert.deepEqual(routes.urls, [oldUrl, `${oldUrl}?repair=2`]);
  const swapped = await startNatsServer({ config: clusterConfig(address, NEW) });
  context.after(() => swapped.stop());
  clock.advance(1_000);
  await routes.checkLogins();

  assert.deepEqual(routes.urls, [newUrl, `${newUrl}?repair=2`]);
});

test('over TLS, a login goes only to a peer with a trusted certificate for its name', {
  slow: true,
}, async (context) => {
  const [own, foreign] = [await temporaryDirectory(), await temporaryDirectory()];
  for (const folder of [own, foreign]) await makeCertificates(folder, 'DNS:s2');
  const tls = { certFile: `${own}/server.crt`, keyFile: `${own}/server.key`, caFile: `${own}/ca.crt` };
  const address = `127.0.0.1:${await freePort()}`;
  const files = { cert_file: tls.certFile, key_file: tls.keyFile, ca_file: tls.caFile };
  const server = await startNatsServer({ config: clusterConfig(address, OLD, files) });
  context.after(() => server.stop());
  const login = { ...OLD, address, cluster: 'main', tls, servers: ['s2:4280'] };

  assert.deepEqual([await acceptsRouteLogin(login), await acceptsRouteLogin({ ...login, ...NEW })], [true, false]);
  await assert.rejects(acceptsRouteLogin({ ...login, servers: [] }), /is not for 127.0.0.1/);
  await assert.rejects(acceptsRouteLogin({ ...login, tls: { ...tls, caFile: `${foreign}/ca.crt` } }), /certificate/);
});
