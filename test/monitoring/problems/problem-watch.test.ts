/** The leader's watch, with the real state machine and scripted reports. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CurrentProblems } from '../../../src/api/problems/current-problems.ts';
import { problemKey } from '../../../src/jobs/problems/cluster-events.ts';
import { ReceiverOutcomes } from '../../../src/messages/receiver-outcomes.ts';
import type { BriefReport, WatchedFacts } from '../../../src/monitoring/problems/find-problems.ts';
import { ProblemWatch } from '../../../src/monitoring/problems/problem-watch.ts';
import { ROUND_MS } from '../../../src/monitoring/problems/start-watches.ts';
import { EPISODES_MAX, episodesOf } from '../../../src/scheduler/state/notifications/cluster-problems.ts';
import { Machine, NOON_MS } from '../../scheduler/machine.ts';

const NAMES = ['s1', 's2', 's3'];
const HEALTHY: BriefReport = { expiring: [], diskRemainingSeconds: null };
const DUE = { expiresMs: NOON_MS + 3_600_000, hasExpired: false };

class World {
  readonly machine = new Machine();
  readonly servers = new Map<string, BriefReport | 'down' | 'silent'>(NAMES.map((name) => [name, HEALTHY]));
  readonly current = new CurrentProblems(this.machine.clock);
  backupLoss: string | undefined;
  backupFailure: string | null | undefined = null;
  archive: WatchedFacts['archive'] = null;
  foreignBackups: WatchedFacts['foreignBackups'] = null;
  neededAgents: string[] = [];
  readonly receivers = new Map([['ops', {}]]);
  isLeading = true;
  submissions = 0;
  #watch = this.#newWatch();
  #seen = 0;

  failOver(): void {
    this.#watch = this.#newWatch();
  }

  skipRound(): Promise<void> {
    return this.#watch.roundWithoutSubscriber();
  }

  /** Returns the new notifications: `+` for a problem, and `-` for a recovery. */
  async pass(seconds: number): Promise<readonly string[]> {
    const { machine } = this;
    for (let ms = 0; ms < seconds * 1_000; ms += ROUND_MS) {
      machine.clock.advance(ROUND_MS);
      machine.nowMs = machine.clock.now();
      await this.#watch.round();
    }
    const fresh = [...machine.rows().values()]
      .flatMap((row) => (row.type === 'message' && row.about.type === 'cluster' ? row.about : []))
      .slice(this.#seen);
    this.#seen += fresh.length;
    return fresh.map(
      ({ happening, problem }) => `${happening === 'cluster-problem' ? '+' : '-'}${problemKey(problem)}`,
    );
  }

  #newWatch(): ProblemWatch {
    const { machine, servers } = this;
    return new ProblemWatch({
      reader: { get: (key) => (key === 'meta' ? machine.state.meta : machine.state.get(key)) as never },
      clock: machine.clock,
      current: this.current,
      makeRequestId: () => '',
      backend: {
        isLeading: () => this.isLeading,
        submit: async ({ intent }) => {
          this.submissions += 1;
          // A deposed leader may report the same change.
          for (const _copy of [1, 2]) machine.submit(intent);
          return { type: 'noted' };
        },
      },
      servers: async () => [...servers].map(([name, report]) => ({ name, node: name, alive: report !== 'down' })),
      survey: async () =>
        new Map(
          [...servers].flatMap(([node, report]) =>
            typeof report === 'string' ? [] : [[node, { report, aheadMs: 0, errorMs: 0 }]],
          ),
        ),
      neededAgents: async () => this.neededAgents,
      hasReceiver: (name) => this.receivers.has(name),
      archive: () => this.archive,
      foreignBackups: () => this.foreignBackups,
      backupLoss: () => this.backupLoss,
      backupFailure: () => this.backupFailure,
    });
  }
}

test('a dead server and its return are each reported once, across failovers and without further entries', async () => {
  const world = new World();

  world.servers.set('s2', 'down');
  assert.deepEqual(await world.pass(70), ['+server-down s2']);
  world.failOver();
  assert.deepEqual(await world.pass(300), []);
  world.servers.set('s2', HEALTHY);
  world.failOver();

  assert.deepEqual(await world.pass(300), ['-server-down s2']);
  assert.equal(world.submissions, 2);
});

test('the advice for an unreachable server or agent allows for a frozen process and a network fault', async () => {
  const world = new World();

  world.servers.set('s2', 'down');
  world.neededAgents = ['a1'];
  await world.pass(70);

  const advice = world.current.list().map((problem) => problem.advice?.split('. ')[0]);
  assert.deepEqual(advice, Array(2).fill('Check its process and network, and restart it if it has stopped or hangs'));
});

test("another cluster's backups are a problem until they are only leftovers", async () => {
  const world = new World();
  world.foreignBackups = { isProblem: true, text: 'another writer', advice: '' };

  assert.deepEqual(await world.pass(60), ['+foreign-backups']);
  world.foreignBackups = undefined;
  assert.deepEqual(await world.pass(60), []);
  world.foreignBackups = { isProblem: false, text: 'leftovers', advice: '' };

  assert.deepEqual(await world.pass(60), ['-foreign-backups']);
});

test('a lagging archive is a problem until a leader knows that it has caught up', async () => {
  const world = new World();
  world.archive = { lag: 'the store is slow' };

  assert.deepEqual(await world.pass(60), ['+archive-lag']);
  world.archive = { lag: undefined };
  assert.deepEqual(await world.pass(60), []);
  world.archive = { lag: null };

  assert.deepEqual(await world.pass(60), ['-archive-lag']);
});

test('deleted backups are a problem although the latest backup is good', async () => {
  const world = new World();
  world.backupLoss = '2 scheduled backups';
  assert.deepEqual(await world.pass(60), ['+failed-backup deleted']);

  world.backupLoss = undefined;

  assert.deepEqual(await world.pass(60), ['-failed-backup deleted']);
});

test('each fault of the archive is a problem of its own, which outlasts a failover', async () => {
  const world = new World();
  const [damaged, abandoned] = [
    { name: 'a.gz', path: '/b/a.gz' },
    { id: 'old', place: '/b', folder: '/b/old' },
  ];
  const faults = ['archive-lag maintenance', 'damaged-archive a.gz', 'archive-ahead'];
  world.archive = { lag: null, maintenance: 'access denied', damaged, abandoned };

  assert.deepEqual(
    await world.pass(60),
    faults.map((key) => `+${key}`),
  );
  world.archive = { lag: 'the store is slow' };
  world.failOver();
  assert.deepEqual(await world.pass(60), ['+archive-lag']);
  world.archive = { lag: 'the store is slow', maintenance: null, damaged: null, abandoned: null };

  assert.deepEqual(new Set(await world.pass(60)), new Set(faults.map((key) => `-${key}`)));
});

for (const [fault, archive, end] of [
  ['a leader without continuous backup', null, null],
  ['a folder that is not shared', { lag: null }, 'lacks writes'],
] as const)
  test(`${fault} is a problem until the followers find the log`, async () => {
    const world = new World();
    world.archive = archive;
    world.servers.set('s2', { ...HEALTHY, archive: { end } });

    assert.deepEqual(await world.pass(60), ['+unshared-archive']);
    world.archive = { lag: null };
    world.servers.set('s2', { ...HEALTHY, archive: {} });
    assert.deepEqual(await world.pass(60), []);
    world.servers.set('s2', { ...HEALTHY, archive: { end: null } });

    assert.deepEqual(await world.pass(60), ['-unshared-archive']);
  });

test('an outage of the store is not reported as an unshared folder', async () => {
  const world = new World();

  world.archive = { lag: 'the store is slow' };
  world.servers.set('s2', { ...HEALTHY, archive: { end: 'lacks writes' } });

  assert.deepEqual(await world.pass(120), ['+archive-lag']);
});

test('rolling restarts are not reported', async () => {
  const world = new World();

  for (const name of [...NAMES, ...NAMES]) {
    world.servers.set(name, 'down');
    assert.deepEqual(await world.pass(60), []);
    world.servers.set(name, HEALTHY);
  }
});

test('an unknown finding is no recovery, but the removal of its server is', async () => {
  const world = new World();
  const problems = ['failed-backup', 'low-disk s2', 'expiry nats-ca s2'].sort();
  world.backupFailure = 'no space';
  world.servers.set('s2', { diskRemainingSeconds: 0, expiring: [{ kind: 'nats-ca', name: 's2', ...DUE }] });
  assert.deepEqual(
    (await world.pass(60)).toSorted(),
    problems.map((one) => `+${one}`),
  );

  world.backupFailure = undefined;
  world.servers.set('s2', 'silent');
  assert.deepEqual(await world.pass(300), []);
  world.backupFailure = null;
  world.servers.delete('s2');

  assert.deepEqual(
    (await world.pass(60)).toSorted(),
    problems.map((one) => `-${one}`),
  );
});

test('a token stays a problem when restarted servers forget its use, until it is revoked', async () => {
  const world = new World();
  const record = { type: 'set-record', kind: 'token', name: 'ci' } as const;
  world.machine.submit({ ...record, value: { hash: 'a', role: 'viewer', expiresMs: DUE.expiresMs } });
  for (const name of NAMES) world.servers.set(name, { ...HEALTHY, expiring: [{ kind: 'token', name: 'ci', ...DUE }] });
  assert.deepEqual(await world.pass(10), ['+token-expiry ci']);

  for (const name of NAMES) world.servers.set(name, HEALTHY);
  assert.deepEqual(await world.pass(300), []);
  world.machine.submit({ ...record, value: null });

  assert.deepEqual(await world.pass(60), ['-token-expiry ci']);
});

test('three full disks that cause 507s are one problem', async () => {
  const world = new World();
  const { state } = world.machine;

  for (const name of NAMES) world.servers.set(name, { ...HEALTHY, diskRemainingSeconds: 0 });
  state.meta = { ...state.meta, shortage: { isScarce: true, servers: NAMES.map((name) => ({ name, freeBytes: 1 })) } };

  assert.deepEqual(await world.pass(300), ['+storage-low']);
});

test('a stalled clock is reported, and recovers when the clocks catch up', async () => {
  const world = new World();

  world.machine.apply({ type: 'note-wishes', nowMs: NOON_MS + 300_000, wishes: [] });

  assert.deepEqual([await world.pass(200), await world.pass(200)], [['+stalled-clock'], ['-stalled-clock']]);
});

test('damage that healed between two rounds is reported once, and later damage until it has healed', async () => {
  const world = new World();
  const report = (foundMs: number, isHealed: boolean): Promise<readonly string[]> => {
    world.servers.set('s2', { ...HEALTHY, damage: [{ part: 'state', cause: 'a wrong checksum', foundMs, isHealed }] });
    world.failOver();
    return world.pass(200);
  };

  assert.deepEqual([await report(1, true), await report(1, true)], [['+damage s2', '-damage s2'], []]);
  assert.deepEqual([await report(2, false), await report(3, true)], [['+damage s2'], ['-damage s2']]);
});

test('a flapping problem soon stays open, and recovers when it stops', async () => {
  const world = new World();
  const sent: string[] = [];

  for (let flap = 0; flap < 20; flap += 1) {
    world.backupFailure = flap % 2 === 0 ? 'no space' : null;
    sent.push(...(await world.pass(180)));
  }

  assert.equal(sent.map(([sign]) => sign).join(''), '+-+-+');
  assert.deepEqual(await world.pass(480), ['-failed-backup']);
});

test('many problems of one kind are bounded, hide no other kind, and make room an hour after their recovery', async () => {
  const world = new World();
  const expiring = Array.from({ length: 30 }, (_, at) => ({ kind: 'token', name: `t${at}`, ...DUE }) as const);

  world.servers.set('s1', { ...HEALTHY, expiring }).set('s2', 'down');
  assert.deepEqual((await world.pass(100)).slice(EPISODES_MAX), ['+server-down s2']);
  world.servers.set('s1', { ...HEALTHY, expiring: expiring.slice(1) });
  assert.deepEqual(await world.pass(100), ['-token-expiry t0']);
  world.machine.clock.advance(3_600_000);

  assert.deepEqual(await world.pass(20), [`+token-expiry t${EPISODES_MAX}`]);
  assert.equal(episodesOf(world.machine.state).length, EPISODES_MAX + 1);
});

test('nothing is proposed while a backup is restored, and the problem is reported afterwards', async () => {
  const world = new World();
  const { state } = world.machine;
  const { meta } = state;
  world.servers.set('s2', 'down');

  state.meta = { ...meta, restoring: { backup: 'b', after: '', rows: 0 } };
  await world.pass(100);
  assert.equal(world.submissions, 0);
  state.meta = meta;

  assert.deepEqual(await world.pass(100), ['+server-down s2']);
});

test('after a time without subscribers, a lasting problem is reported again, and a past one is not', async () => {
  const world = new World();
  world.servers.set('s2', 'down').set('s3', 'down');
  await world.pass(70);

  for (const _round of [1, 2]) await world.skipRound();
  assert.equal(world.submissions, 3);
  world.servers.set('s2', HEALTHY);

  assert.deepEqual(await world.pass(100), ['+server-down s3']);
});

test('without a subscriber, a problem is shown until it ends, across a failover and without log entries', async () => {
  const world = new World();
  const shown = async (backupFailure: World['backupFailure']): Promise<readonly string[]> => {
    world.backupFailure = backupFailure;
    world.failOver();
    await world.skipRound();
    return world.current.list().map(({ text }) => text);
  };
  world.servers.set('s2', 'down');

  assert.deepEqual([await shown('full'), await shown(undefined), await shown(null)], [['full'], ['full'], []]);
  assert.equal(world.submissions, 0);
});

test("a follower shows the leader's problems of known kinds, for a minute", () => {
  const { current, machine } = new World();
  const problem = { kind: 'low-disk', subject: 's2', text: 'low', advice: 'Free some.' };

  current.replace([problem, { ...problem, kind: 'of-a-later-build' }, null]);
  current.replace(undefined);
  assert.deepEqual(current.list(), [problem]);
  machine.clock.advance(60_000);

  assert.deepEqual(current.list(), []);
});

function cutOffFrom(...names: readonly string[]): BriefReport {
  const problems = names.map((to) => ({ to, cause: 'port', address: null, detail: `${to} is blocked` }) as const);
  return { ...HEALTHY, links: { problems, isPending: false } };
}

test('broken links, also between followers, are one problem, which ends only when all links work', async () => {
  const world = new World();

  world.servers.set('s2', cutOffFrom('s3')).set('s3', cutOffFrom('s2'));
  assert.deepEqual([await world.pass(60), await world.pass(10)], [[], ['+broken-link']]);
  assert.match(world.current.list()[0]?.text ?? '', /^there is no link between s2 and s3, so .*s3 is blocked/);
  world.servers.set('s2', cutOffFrom());
  for (const report of [cutOffFrom('s1'), 'silent', { links: { problems: [], isPending: true } }] as const) {
    world.servers.set('s3', report);
    world.failOver();
    assert.deepEqual(await world.pass(200), []);
  }
  world.servers.set('s3', cutOffFrom());

  assert.deepEqual(await world.pass(200), ['-broken-link']);
});

test('the links to a restarting or dead server are no problem of their own', async () => {
  const world = new World();
  const restart = async (name: string, seconds: number): Promise<readonly string[]> => {
    for (const other of NAMES) world.servers.set(other, other === name ? 'down' : cutOffFrom(name));
    const sent = await world.pass(seconds);
    world.servers.set(name, cutOffFrom());
    return [...sent, ...(await world.pass(10))];
  };

  for (const name of [...NAMES, ...NAMES]) assert.deepEqual(await restart(name, 50), []);

  assert.deepEqual(await restart('s2', 600), ['+server-down s2']);
});

test("a follower's round succeeds and reports nothing, so that the other watches run", async () => {
  const world = new World();
  world.servers.set('s2', 'down');
  world.isLeading = false;
  assert.deepEqual(await world.pass(600), []);

  world.isLeading = true;

  assert.equal((await world.pass(600)).length, 1);
});

test('a needed agent is reported once, across failovers', async () => {
  const world = new World();
  world.neededAgents = ['a1'];

  assert.deepEqual(await world.pass(30), ['+agent-down a1']);
  world.failOver();
  assert.deepEqual(await world.pass(120), []);
  world.neededAgents = [];
  assert.deepEqual(await world.pass(60), ['-agent-down a1']);
});

for (const remedy of ['a delivery from any server', 'its removal'])
  test(`a receiver that has refused everything for 30 seconds is a problem until ${remedy}`, async () => {
    const world = new World();
    const outcomes = new ReceiverOutcomes(() => ({ receivers: world.receivers, mail: null }));
    const attempt = (server: string, failure: { error: string } | null) => {
      outcomes.record('ops', failure, world.machine.clock.now());
      world.servers.set(server, { ...HEALTHY, receivers: outcomes.list() });
      return world.pass(20);
    };
    const refusal = { error: 'status 500' };

    await attempt('s2', null);
    for (const failure of [refusal, refusal, null, refusal, refusal])
      assert.deepEqual(await attempt('s1', failure), []);
    assert.deepEqual(await attempt('s1', refusal), ['+refusing-receiver ops']);
    world.servers.set('s1', HEALTHY);
    world.failOver();
    assert.deepEqual(await world.pass(120), []);
    if (remedy === 'its removal') world.receivers.clear();
    else await attempt('s3', null);

    assert.deepEqual(await world.pass(60), ['-refusing-receiver ops']);
  });
