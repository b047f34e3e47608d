import assert from 'node:assert/strict';
import { test } from 'node:test';
import { listNotifications, type NotificationFilter } from '../../../src/api/notifications/list-notifications.ts';
import { undismissed } from '../../../src/api/notifications/undelivered.ts';
import { Machine, MINUTE_MS } from '../../scheduler/machine.ts';
import { diskOf } from '../machine-disk.ts';

const DAY_MS = 24 * 60 * MINUTE_MS;

/** Five runs that failed, a minute apart. */
function setup() {
  const machine = new Machine();
  const target = machine.node('n1');
  const uid = machine.put({ name: 'backup', schedule: '0 * * * * *', notify: { to: ['ops'] } });
  for (let count = 0; count < 5; count += 1) {
    machine.nowMs += MINUTE_MS;
    machine.fire(uid, [target]);
    machine.finish(`${uid}-s${machine.nowMs}-0-1`, 'failed');
  }
  /** Records a failed delivery attempt for every pending notification. */
  const settle = () => {
    const pendingKeys = [...machine.rows().keys()].filter((key) => key.startsWith('message/'));
    const settled = pendingKeys.map((key) => ({
      key,
      undelivered: [{ receiver: 'ops', error: 'refused', mayHaveIt: true as const }],
    }));
    machine.apply({ type: 'settle-messages', nowMs: machine.nowMs, settled });
  };
  const read = (filter: Partial<NotificationFilter>) =>
    listNotifications(diskOf(machine), { isGivenUp: false, limit: 2, ...filter });
  return { machine, settle, read };
}

test('pending notifications are paginated, soonest first', async () => {
  const { read, settle } = setup();
  settle();

  const first = await read({});
  const second = await read({ after: first.items.at(-1)?.key ?? '' });
  const third = await read({ after: second.items.at(-1)?.key ?? '' });

  assert.equal(first.total, 5);
  const items = [...first.items, ...second.items, ...third.items];
  assert.equal(new Set(items.map(({ run }) => run)).size, 5);
  assert.ok(items.every(({ what, job, tries }) => what === 'failed' && job === 'backup' && tries === 1));
  assert.deepEqual(items[0]?.undelivered, [{ receiver: 'ops', error: 'refused' }]);
});

test('abandoned notifications are listed newest first, and are gone after eight days', async () => {
  const { machine, read, settle } = setup();
  machine.nowMs += DAY_MS;
  settle();

  const first = await read({ isGivenUp: true });
  const rest = await read({ isGivenUp: true, limit: 10, after: first.items.at(-1)?.key ?? '' });
  const times = [...first.items, ...rest.items].map(({ sinceMs }) => sinceMs);
  machine.nowMs += 8 * DAY_MS;
  // This no-op command advances the log time, on which expiry depends.
  machine.apply({ type: 'note-wishes', nowMs: machine.nowMs, wishes: [] });

  assert.deepEqual(
    times,
    [...times].sort((left, right) => right - left),
  );
  assert.equal(times.length, 5);
  assert.deepEqual((await read({ isGivenUp: true })).items, []);
});

test('dismissed notifications do not hide later ones', async () => {
  const { machine, read, settle } = setup();
  settle();
  const list = async (filter: NotificationFilter) => ({ ...(await read(filter)), index: 0 });
  const notifications = { list, receivers: async () => [], dismissedMs: async () => machine.nowMs - 1 };

  assert.equal((await undismissed({ notifications }, { isGivenUp: false, limit: 2 })).length, 1);
});
