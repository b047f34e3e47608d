/**
 * A server's health checks. `heard` is the set of reachable servers, or the NATS address if NATS is unreachable.
 * `standing` describes the server's ability to win an election; a "wounded" server has lost log entries.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  diskSpaceCheck,
  leaderCheck,
  type Reachability,
  serversCheck,
  stateCheck,
} from '../../../src/api/cluster/state-checks.ts';
import { warningsOf } from '../../../src/api/health-checks.ts';
import { DiskReader } from '../../../src/api/state/disk-reader.ts';
import { EMPTY_META } from '../../../src/scheduler/state/core/state.ts';
import { encodeRow } from '../../../src/scheduler/state/model/row-bytes.ts';
import { type KeyOfKind, keys } from '../../../src/scheduler/state/model/row-keys.ts';
import type { MetaRow, NodeRow } from '../../../src/scheduler/state/model/rows.ts';
import type { Storage } from '../../../src/store/storage.ts';

const VOTERS = ['n1', 'n2', 'n3'];

test('without a leader, the health check explains the cause and what an operator can do', () => {
  const whenReachable = (...nodes: readonly string[]) => noLeaderDetail(new Set(nodes));

  assert.equal(whenReachable('n1', 'n2'), 'no leader is known: an election takes about a second');
  assert.equal(
    whenReachable('n1'),
    'no leader is known: it takes 2 of 3 servers to elect a leader, and this server cannot reach name-of-n2, name-of-n3',
  );
  assert.match(
    noLeaderDetail(new Set(VOTERS), { isWounded: true }),
    /: the log of this server has lost entries, so it cannot vote until/,
  );
  assert.equal(
    noLeaderDetail(new Set(VOTERS), { silentVoters: ['n2', 'n3'] }),
    'no leader is known: it takes 2 of 3 servers to elect a leader, and name-of-n2, name-of-n3 did not answer the last election: look at the log and the disk there',
  );
  assert.equal(
    noLeaderDetail(new Set(VOTERS), { silentVoters: ['n3'] }),
    'no leader is known: an election takes about a second',
  );
  assert.equal(noLeaderDetail('nats:4222'), 'no leader is known: NATS at nats:4222 does not answer');
});

test('a server with a leader warns about unreachable servers, and when one more failure would lose quorum', () => {
  const reader = new DiskReader(() => ({ get: () => undefined }) as unknown as Storage);
  const voters = ['a', 'b', 'c', 'd', 'e'];
  const warnings = (heard: Reachability['heard']) => {
    const reachability = { voters, heard, standing: null };
    return warningsOf([leaderCheck(reader, 'a', reachability), serversCheck(reader, reachability)]);
  };

  assert.deepEqual(warnings(new Set('abcde')), []);
  assert.deepEqual(warnings(new Set('abce')), ['servers: cannot reach d']);
  assert.deepEqual(warnings(new Set('ace')), ['servers: cannot reach b, d; if one more server fails, no job fires']);
  assert.deepEqual(warnings('nats:4222'), []);
});

test('a server without state is not ready, while a restoring server is ready and reports that nothing runs', () => {
  const withMeta = (meta: MetaRow | undefined) => {
    const get = () => (meta === undefined ? undefined : encodeRow(meta));
    return stateCheck(new DiskReader(() => ({ get }) as unknown as Storage), Date.UTC(2026, 0, 1));
  };
  const initialised = { ...EMPTY_META, appliedIndex: 1 };
  const restoring = withMeta({ ...initialised, restoring: { backup: 'b1', after: '', rows: 0 } });

  assert.deepEqual(
    [undefined, EMPTY_META, initialised].map((meta) => withMeta(meta).isOk),
    [false, false, true],
  );
  assert.equal(restoring.isOk, true);
  assert.match(restoring.detail, /a backup is being restored, and the cluster changes and runs nothing/);
});

test('on low disk space a server stays ready with a warning, while an agent that rejects work is not ready', () => {
  const servers = [{ name: 's1', freeBytes: 40 * 2 ** 20 }];
  const meta = encodeRow({ type: 'meta', shortage: { isScarce: true, servers } } as unknown as MetaRow);
  const reader = new DiskReader(() => ({ get: () => meta }) as unknown as Storage);
  const lowDisk = { freeBytes: 40 * 2 ** 20, isScarce: true };

  assert.deepEqual(diskSpaceCheck(reader, lowDisk), {
    name: 'disk',
    isOk: true,
    detail: '40 MiB free, no work starts here; the cluster takes no new jobs and runs (free: s1: 40 MiB)',
  });
  assert.deepEqual(diskSpaceCheck(null, lowDisk), {
    name: 'disk',
    isOk: false,
    detail: '40 MiB free, no work starts here',
  });
  assert.equal(diskSpaceCheck(null, { ...lowDisk, isScarce: false }).isOk, true);
  assert.deepEqual(diskSpaceCheck(null, null), { name: 'disk', isOk: true, detail: '' });
});

function noLeaderDetail(heard: ReadonlySet<string> | string, standing: Reachability['standing'] = null): string {
  const rows = new Map(VOTERS.map((node) => [keys.node(node), { type: 'node', node, name: `name-of-${node}` }]));
  const get = (key: string) => encodeRow(rows.get(key as KeyOfKind<'node'>) as NodeRow);
  const reader = new DiskReader(() => ({ get }) as unknown as Storage);
  return leaderCheck(reader, null, { voters: VOTERS, heard, standing }).detail;
}
