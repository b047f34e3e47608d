/** The commands that show and select runs by type. */
import assert from 'node:assert/strict';
import { test } from '../../../helpers/slow.ts';
import { virtualCli } from '../../virtual-cli.ts';

const SLOW = { slow: true } as const;

test('the enqueuing commands take a type, and only lists with a typed run have a column for it', SLOW, async () => {
  const { cli, ok, settle } = await virtualCli();
  await ok('queue enqueue mail --payload plain');
  await settle();
  for (const line of ['run list', 'queue failures mail', 'run retry --job mail --dry-run'])
    assert.doesNotMatch(await ok(line), /TYPE/, line);

  const id = (await ok('queue enqueue mail --type enqueued --payload findable')).trim();
  await ok('job run mail --no-wait --type started');
  await cli('job run-many mail --then mail --then-type following', '{"type": "listed"}\n');
  await ok('queue schedule mail yearly --schedule @yearly --type scheduled');
  await settle();

  for (const line of ['run list', 'queue failures mail', 'run retry --job mail --dry-run', 'run count --by type']) {
    const text = await ok(line);
    for (const word of ['TYPE', 'enqueued', 'started', 'listed', 'following'])
      assert.match(text, new RegExp(`(^| )${word} `, 'm'), line);
  }
  assert.match(await ok(`run show ${id}`), /^type enqueued$/m);
  assert.match(await ok('run search findable'), / mail {2}enqueued /);
  assert.match(await ok('run count --by group'), /enqueued: /);
  assert.match(await ok('queue schedules mail'), /^KEY +TYPE .*\nyearly +scheduled /);
});

for (const [line, fields, output] of [
  ['run cancel --job mail', { delay: '1h' }, /^1 run cancelled/],
  ['run now --job mail', { delay: '1h' }, /^1 run made due/],
  ['run retry --job mail', {}, /^1 run retried/],
  ['run discard --job mail', {}, /^1 run discarded/],
  ['run count', {}, /^1\n/],
  ['run list', {}, /^RUN .*\n\S+ +mail +a .*\n$/],
  ['queue retry mail', {}, /^retried 1 failed run/],
  ['queue discard mail', {}, /^discarded 1 failed run/],
  ['queue discard mail --dry-run', {}, /1 run would be discarded/],
] as const)
  test(`${line} --type selects only that type, and refuses an empty one`, SLOW, async () => {
    const { cli, ok, enqueue } = await virtualCli();
    await enqueue(...['a', 'A', 'ab', undefined].map((type) => ({ type, ...fields })));

    const empty = await cli(`${line} --type=`);

    assert.deepEqual([empty.code, /type.* is empty/.test(empty.error)], [125, true], empty.error);
    assert.match(await ok(`${line} --type a`), output);
  });

test('run wait --batch says why --then-only-if has kept the follow-up from starting', SLOW, async () => {
  const { cli, ok, settle } = await virtualCli();
  const { error } = await cli('job run-many mail --then mail --then-only-if succeeded', '{}\n');
  await settle();

  const waited = await cli(`run wait --batch ${/when batch (\S+) has ended, if all/.exec(error)?.[1]}`);

  assert.equal(waited.code, 1, waited.error);
  assert.match(
    waited.error,
    /job mail did not start: only_if requires that all runs succeed, but 1 did not \(1 failed\)/,
  );
  assert.equal(await ok('run count --job mail'), '1\n');
});

test('one type is paused, purged and unscheduled, and the printed command undoes the purge', SLOW, async () => {
  const { cli, ok, settle } = await virtualCli();
  await ok('queue pause mail');
  for (const type of ['a', 'b']) {
    await ok(`queue enqueue mail --type ${type} --key k --delay 1h`);
    assert.match(await ok(`queue schedule mail k --schedule @yearly --type ${type}`), /is created; next: /);
  }
  const follow = (text: string) =>
    ok(/: carillon (run retry .*?)(?: --url .*)?$/m.exec(text)?.[1] ?? assert.fail(text));

  assert.match(await ok('queue pause mail --type a --reason outage'), /^type a of queue mail is paused/);
  assert.match(await ok('queue show mail'), /^paused types: +a \(outage\)$/m);
  const purge = await cli('queue purge mail --type a --yes');
  await settle();

  assert.match(JSON.stringify(purge), /cancelled 1 run of type a of job mail.* --type a --phase cancelled/);
  assert.match(await follow(purge.error), /^1 run retried/);
  await ok('queue resume mail');
  assert.match(await ok('queue list'), /type a paused/);
  assert.match(await ok('queue resume mail --type a'), /is resumed\n/);
  await ok('queue unschedule mail k --type a');
  assert.match(await ok('queue schedules mail'), /^KEY .*\nk +b .*\n$/);
});
