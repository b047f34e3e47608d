import assert from 'node:assert/strict';
import { test } from '../../../helpers/slow.ts';
import { carillon } from '../../cli.ts';
import { virtualCli } from '../../virtual-cli.ts';

const NAME = 'export-the-monthly-invoices';

async function listing() {
  const { post, ok, env, settle } = await virtualCli();
  await post('/v1/jobs', { name: NAME, schedule: '30 2 1,15 1-11 *', timezone: 'Asia/Tokyo', command: 'true' });
  await post('/v1/jobs', { name: 'sweep', schedule: '@hourly', command: 'true' });
  await ok(`job run ${NAME} --no-wait`).then(settle);
  await ok(`job pause sweep --reason ${'migration-'.repeat(12)}`);
  return async (isTerminal: boolean, columns: number) => {
    const { out } = await carillon(['job', 'list'], { isTerminal, env: { ...env, COLUMNS: String(columns) } });
    return out.trimEnd().split('\n');
  };
}

test('job list fits the terminal, with whole names and a heading for every column', { slow: true }, async () => {
  const list = await listing();

  for (const [columns, lastHeading] of [
    [70, 'STATUS'],
    [80, 'NEXT'],
    [94, 'LAST'],
    [120, 'FAILED'],
    [300, 'MEANING'],
  ] as const) {
    const lines = await list(true, columns);

    const [header = '', first = ''] = lines;
    assert.ok(
      lines.every((line) => [...line].length <= columns),
      lines.join('\n'),
    );
    assert.ok(first.startsWith(`${NAME}  `), first);
    assert.equal(first.split(/ {2,}/).length, header.split(/ {2,}/).length, lines.join('\n'));
    assert.equal(header.split(/ +/).at(-1), lastHeading);
  }
});

test('piped output keeps its columns in full, as does a terminal that is wide enough', { slow: true }, async () => {
  const list = await listing();

  const [piped, wide] = [await list(false, 80), await list(true, 1_000)];

  assert.deepEqual(piped[0]?.split(/ +/), ['NAME', 'SCHEDULE', 'STATUS', 'NEXT', 'LAST', 'OK', 'FAILED']);
  for (const [, first = '', ...others] of [piped, wide]) {
    assert.match(first, /\(\d{4}-\d\d-\d\dT\S+\) +[^(]+\(\d{4}-\d\d-\d\dT\S+\)/);
    assert.ok(others.join().includes('migration-'.repeat(12)));
  }
});

test('job upcoming and job stats fit 80 columns, and say which columns they omit', { slow: true }, async () => {
  const { post, ok, env, settle } = await virtualCli();
  const job = { name: NAME, schedule: '30 2 * * *', timezone: 'Asia/Tokyo', jitter: '5m', command: 'true' };
  await post('/v1/jobs', job);
  await ok(`job run ${NAME} --no-wait`).then(settle);

  for (const [line, omitted] of [
    ['job upcoming', 'LAST'],
    ['job stats', 'DATA SINCE'],
    [`job stats ${NAME}`, 'SUCCEEDED'],
  ] as const) {
    const { out } = await carillon(line.split(' '), { isTerminal: true, env: { ...env, COLUMNS: '80' } });

    const rows = out.split('\n').filter((row) => row.includes('  '));
    assert.ok(rows.length > 1 && rows.every((row) => [...row].length <= 80), out);
    assert.ok(out.includes(NAME), out);
    assert.match(out, new RegExp(`wider terminal .*${omitted}`));
    assert.match(await ok(line), new RegExp(`  ${omitted}`));
  }
});
