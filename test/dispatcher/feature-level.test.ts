/** The feature level is the cluster-wide version that enables new behaviour once all servers support it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MINUTE_MS, NEXT_LEVEL } from '../scheduler/machine.ts';
import { Server } from '../scheduler/server.ts';

const SERVERS = ['s1', 's2', 's3'];

/** A leader of three servers, of which two run the next build. */
function setup(): Server {
  const server = new Server();
  server.lead();
  for (const name of SERVERS) server.servers.add(name);
  server.hello('s1', { isServer: true, knownLevel: NEXT_LEVEL + 1 });
  server.hello('s2', { isServer: true, knownLevel: NEXT_LEVEL });
  return server;
}

test('the feature level rises to the highest level that all servers support, ignoring agents', () => {
  const server = setup();
  server.hello('a1');
  server.hello('s3', { isServer: true });
  server.advance(MINUTE_MS, SERVERS);
  assert.deepEqual(server.commands('raise-level'), []);

  server.hello('s3', { isServer: true, boot: 2, knownLevel: NEXT_LEVEL });
  server.advance(MINUTE_MS, SERVERS);

  assert.deepEqual(
    server.commands('raise-level').map(({ level, version }) => ({ level, version })),
    [{ level: NEXT_LEVEL, version: '0.2.0' }],
  );
  assert.equal(server.machine.state.meta.featureLevel, NEXT_LEVEL);
});

test("a session reopened by a heartbeat keeps the node's supported feature level", () => {
  const server = setup();
  server.advance(MINUTE_MS);
  assert.equal(server.node('s2')?.isOpen, false);

  server.heartbeat('s2');

  assert.equal(server.node('s2')?.isOpen, true);
  assert.equal(server.node('s2')?.knownLevel, NEXT_LEVEL);
});

test("the cluster's feature level rises as soon as the last server has reported which level it supports", () => {
  const server = setup();

  server.hello('s3', { isServer: true, knownLevel: NEXT_LEVEL });

  assert.equal(server.machine.state.meta.featureLevel, NEXT_LEVEL);
});

test('a server whose disk is nearly full does not keep the feature level from rising', () => {
  const server = setup();
  server.heartbeat('s2', { shortage: { freeBytes: 1_000, isScarce: true } });

  server.hello('s3', { isServer: true, knownLevel: NEXT_LEVEL });

  assert.equal(server.machine.state.meta.featureLevel, NEXT_LEVEL);
});

test('the feature level does not rise on the session of a server that has since restarted with a hold', () => {
  const server = setup();
  server.isHolding = true;
  server.hello('s3', { isServer: true, knownLevel: NEXT_LEVEL });
  server.hello('s2', { isServer: true, boot: 2, knownLevel: NEXT_LEVEL - 1 });

  server.releaseSome(1);
  server.advance(0);

  assert.deepEqual([server.node('s3')?.isOpen, server.node('s2')?.boot], [true, 1]);
  assert.deepEqual(server.commands('raise-level'), []);
});

const BLOCKING_CASES: readonly { readonly title: string; readonly arrange: (server: Server) => readonly string[] }[] = [
  { title: 'has never reported', arrange: () => ['s1', 's2'] },
  {
    title: 'is unreachable, because it may return with an older build',
    arrange(server) {
      server.advance(MINUTE_MS, ['s1']);
      server.hello('s3', { isServer: true, knownLevel: NEXT_LEVEL });
      return ['s1', 's3'];
    },
  },
  {
    title: 'is about to stop',
    arrange(server) {
      server.heartbeat('s2', { isDraining: true });
      server.hello('s3', { isServer: true, knownLevel: NEXT_LEVEL });
      return SERVERS;
    },
  },
  {
    title: 'is being added or removed',
    arrange(server) {
      server.isConfiguring = true;
      server.hello('s3', { isServer: true, knownLevel: NEXT_LEVEL });
      return SERVERS;
    },
  },
];

for (const { title, arrange } of BLOCKING_CASES) {
  test(`the feature level does not rise while one server ${title}`, () => {
    const server = setup();

    const liveServers = arrange(server);
    server.advance(MINUTE_MS, liveServers);

    assert.deepEqual(server.commands('raise-level'), []);
  });
}
