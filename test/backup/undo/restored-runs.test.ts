/** What a run keeps when a deletion or a purge is undone with the printed commands. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { jobNamed } from '../../../src/scheduler/state/core/apply-context.ts';
import { restoreSourceOf } from '../../../src/scheduler/state/model/job-restore.ts';
import { at } from '../../api/http-transport.ts';
import { restoredRun, restoreStep } from '../../helpers/job-restore.ts';
import { test } from '../../helpers/slow.ts';
import { printed, QUEUE, UndoCluster } from './undo-cluster.ts';

const SLOW = { slow: true };
const WAYS_BACK = ['restore', 'run retry'];

const delayed = (payload: string, fields: object = {}) => ({ payload, delay: '72h', ...fields });
const ordered = (...names: string[]) => names.map((name) => ({ payload: `work-${name}`, concurrency_key: 'ann' }));

for (const way of WAYS_BACK) {
  test(`after a purge, ${way} puts runs before the later ones with their concurrency key`, SLOW, async (t) => {
    const cluster = await UndoCluster.start(t);
    await cluster.cli('job pause mail');
    await cluster.enqueue(...ordered('a', 'b'));
    const undo = printed(await cluster.cli('queue purge mail'), way);
    await cluster.enqueue(...ordered('c', 'd'));

    await cluster.cli(undo);

    assert.deepEqual(await cluster.drain(), ['work-a', 'work-b', 'work-c', 'work-d']);
  });

  test(`after a purge, ${way} gives each run its type again`, SLOW, async (t) => {
    const cluster = await UndoCluster.start(t);
    await cluster.enqueue(delayed('work-a', { type: 'digest' }), delayed('work-b'));

    await cluster.cli(printed(await cluster.cli('queue purge mail'), way));

    const { json } = await cluster.call('GET', 'runs/find?phase=delayed&type=digest');
    assert.deepEqual([at(json, 'items.length'), at(json, 'items.0.payload_preview')], [1, '"work-a"']);
  });

  test(`after a purge, ${way} passes a run's key reservation to its copy`, SLOW, async (t) => {
    const cluster = await UndoCluster.start(t);
    const reserved = { key: 'ann', key_for: '24h' };
    await cluster.enqueue(delayed('work-a', reserved));

    await cluster.cli(printed(await cluster.cli('queue purge mail'), way));

    assert.deepEqual(await cluster.drain(), ['work-a']);
    await cluster.enqueue({ payload: 'work-b', ...reserved });
    assert.deepEqual(await cluster.drain(), ['work-a']);
  });

  test(`cancelling a purged run fails while ${way} has returned its work, and gives the new ID`, SLOW, async (t) => {
    const cluster = await UndoCluster.start(t);
    const [first, second] = await cluster.enqueue(delayed('work-a'), delayed('work-b'));
    await cluster.cli(printed(await cluster.cli('queue purge mail'), way));

    const { code, text } = await cluster.attempt(`run cancel ${first}`);
    await cluster.cli(`run cancel ${/continues as run (\S+):/.exec(text)?.[1]}`);
    await cluster.cli(`run cancel ${first}`);

    assert.equal(code, 125);
    assert.deepEqual(await cluster.drain(), ['work-b']);
    const { status, text: refusal } = await cluster.call('POST', `runs/${second}/stop?wait=false`);
    assert.equal(status, 409);
    assert.match(refusal, /has been done by run/);
  });

  test(`${way} omits a purged copy whose original has been cancelled by its ID`, SLOW, async (t) => {
    const cluster = await UndoCluster.start(t);
    const [original] = await cluster.enqueue(delayed('work-a'), delayed('work-b'));
    await cluster.cli(printed(await cluster.cli('queue purge mail'), way));
    const undo = printed(await cluster.cli('queue purge mail'), way);
    await cluster.cli(`run cancel ${original}`);

    await cluster.cli(undo);

    assert.deepEqual(await cluster.drain(), ['work-b']);
  });

  test(`${way} omits the runs that their application has cancelled since the purge`, SLOW, async (t) => {
    const cluster = await UndoCluster.start(t);
    const [purged] = await cluster.enqueue(delayed('work-a'), delayed('work-b'));
    const undo = printed(await cluster.cli('queue purge mail'), way);
    const [later] = await cluster.enqueue(delayed('work-c'));
    for (const id of [purged, later]) await cluster.cli(`run cancel ${id}`);

    await cluster.cli(undo);

    assert.deepEqual(await cluster.drain(), ['work-b']);
  });
}

test('a run whose delay ended while its queue was deleted precedes later runs with its key', SLOW, async (t) => {
  const cluster = await UndoCluster.start(t);
  await cluster.enqueue({ ...ordered('a')[0], delay: '5s' });
  const undo = printed(await cluster.cli('job delete mail'), 'restore');
  await cluster.archived.cluster.runFor(6_000);
  await cluster.call('PUT', 'queues/mail', QUEUE);
  await cluster.cli('job pause mail');
  await cluster.enqueue(...ordered('b'));

  await cluster.cli(undo);

  assert.deepEqual(await cluster.drain(), ['work-a', 'work-b']);
});

for (const mode of ['update', 'replace'])
  test(`an early --as-of returns no payload that a later request has changed by ${mode}`, SLOW, async (t) => {
    const cluster = await UndoCluster.start(t);
    await cluster.enqueue(delayed('work-old', { key: 'k' }), delayed('work-small', { key: 'l' }));
    const early = cluster.now;
    const large = `work-large ${randomBytes(100_000).toString('hex')}`;
    await cluster.enqueue(delayed('work-new', { key: 'k', on_same_key: mode }));
    await cluster.enqueue(delayed(large, { key: 'l', on_same_key: mode }));
    const undo = printed(await cluster.cli('job delete mail'), 'restore');

    await cluster.cli(`${undo} --as-of ${early}`);
    await cluster.cli(undo);

    assert.deepEqual(await cluster.runs('missed'), []);
    assert.deepEqual((await cluster.drain()).toSorted(), ['work-large', 'work-new']);
  });

test('a payload that is newer than the file which was restored first returns as a missed run', SLOW, async (t) => {
  const cluster = await UndoCluster.start(t);
  await cluster.enqueue(delayed('work-old', { key: 'k' }));
  const file = await cluster.backUp();
  await cluster.enqueue(delayed('work-new', { key: 'k', on_same_key: 'update' }));
  const undo = printed(await cluster.cli('job delete mail'), 'restore');
  await cluster.cli(`restore ${file} --job mail`);

  assert.match(await cluster.cli(undo), /1 run was updated after.*cancel the active run with the same key/s);

  await cluster.cli('run cancel --job mail --key k');
  await cluster.cli('queue retry mail --all');
  assert.deepEqual(await cluster.drain(), ['work-new']);
});

test('a run that was cancelled by its ID after an early --as-of returns only as missed', SLOW, async (t) => {
  const cluster = await UndoCluster.start(t);
  const [id] = await cluster.enqueue(delayed('work-a'), delayed('work-b'));
  const early = cluster.now;
  await cluster.cli(`run cancel ${id}`);

  await cluster.cli(`${printed(await cluster.cli('job delete mail'), 'restore')} --as-of ${early}`);

  assert.deepEqual([await cluster.drain(), (await cluster.runs('missed')).length], [['work-b'], 1]);
});

test('a deletion that has been undone is not suggested again, and returns no run twice', SLOW, async (t) => {
  const cluster = await UndoCluster.start(t);
  await cluster.enqueue(delayed('work-a'));
  const undo = printed(await cluster.cli('job delete mail'), 'restore');
  const deletedAt = at((await cluster.call('GET', 'jobs/mail/versions?consistent=true')).json, '0.deleted_at');
  await cluster.cli(undo);
  await cluster.cli('job delete mail');

  assert.doesNotMatch(await cluster.cli(undo), /also deleted/);
  assert.match(await cluster.cli(`${undo} --as-of ${deletedAt}`), /restored with 0 runs.*restored before/s);

  assert.deepEqual([await cluster.drain(), await cluster.runs('missed')], [['work-a'], []]);
});

test('a deletion that has not been undone is suggested, and the hint returns its runs', SLOW, async (t) => {
  const cluster = await UndoCluster.start(t);
  await cluster.cli('job pause mail');
  await cluster.enqueue(delayed('work-a'), { payload: 'work-b' });
  const undo = printed(await cluster.cli('job delete mail'), 'restore');
  await cluster.call('PUT', 'queues/mail', QUEUE);
  await cluster.cli('job delete mail');

  const time = /also deleted at (\S+): pass/.exec(await cluster.cli(undo))?.[1];
  await cluster.cli(`${undo} --as-of ${time}`);

  assert.deepEqual([await cluster.drain(), (await cluster.runs('missed')).length], [['work-a'], 1]);
});

test('a run that was running at the deletion returns as uncertain, with its attempt', SLOW, async (t) => {
  const cluster = await UndoCluster.start(t);
  cluster.runMs = 60_000;
  await cluster.enqueue({ payload: 'work-a' });
  await cluster.archived.cluster.runFor(1_000);
  const undo = printed(await cluster.cli('job delete mail'), 'restore');

  assert.match(await cluster.cli(undo), /1 run was running then, and may have finished: check before you retry/);

  const [{ id } = assert.fail()] = await cluster.runs('missed');
  const shown = await cluster.cli(`run show ${id}`);
  assert.match(shown, /may have run/);
  assert.match(shown, /lost/);
  assert.deepEqual(await cluster.drain(), ['work-a']);
});

for (const order of ['file first', 'file last'])
  test(`runs that may return both from a file and with a later job cause a warning (${order})`, SLOW, async (t) => {
    const cluster = await UndoCluster.start(t);
    await cluster.enqueue(delayed('work-a'));
    const fromFile = `restore ${await cluster.backUp()} --job mail --merge`;
    await cluster.cli('job delete mail');
    await cluster.cli(fromFile);
    const undo = printed(await cluster.cli('job delete mail'), 'restore');
    const [first = '', second = ''] = order === 'file first' ? [fromFile, undo] : [undo, fromFile];

    assert.doesNotMatch(await cluster.cli(first), /copies/);
    assert.match(await cluster.cli(`${second} --dry-run`), /may already have copies of these runs/);
  });

test('runs that an older command line has restored into a deleted job return only as missed', SLOW, async (t) => {
  const cluster = await UndoCluster.start(t);
  await cluster.enqueue(delayed('work-a'));
  const mail = () => jobNamed(cluster.archived.cluster.state, 'mail') ?? assert.fail();
  const source = restoreSourceOf(mail());
  const early = cluster.now;
  const undo = printed(await cluster.cli('job delete mail'), 'restore');
  await cluster.call('PUT', 'queues/mail', QUEUE);
  const restore = restoreStep(mail().uid, { source, runs: [restoredRun()], isLast: true });
  assert.equal((await cluster.call('POST', 'jobs/mail/restores', { restore })).status, 200);
  await cluster.cli('job delete mail');

  await cluster.cli(`${undo} --as-of ${early}`);

  assert.deepEqual([await cluster.drain(), (await cluster.runs('missed')).length], [[], 1]);
});
