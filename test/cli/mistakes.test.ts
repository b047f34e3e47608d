/** Common user errors. Each gets a short message that says how to fix it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { serve } from './cli.ts';

for (const [what, args, input, expected] of [
  [
    'an unknown field',
    ['job', 'put', '-'],
    '{"name":"a","shedule":"@hourly"}',
    /^carillon: job file -: unknown field shedule \(did you mean schedule\?\)\n$/,
  ],
  [
    'a field that other schedulers have',
    ['job', 'put', '-'],
    '{"name":"a","cron":"@hourly"}',
    /^carillon: job file -: unknown field cron \(did you mean schedule\?\)\n$/,
  ],
  [
    'a list within an object',
    ['job', 'put', '-'],
    '{"jobs":[{"name":"a"}]}',
    /^carillon: job file -: expected a plain list of jobs, not an object with a jobs field\n$/,
  ],
  [
    'several wrong fields',
    ['job', 'put', '-'],
    '{"name":"a","schedule":"@hourly","command":"x","disabled":"yes","timeout":"300"}',
    /^carillon: job a: disabled "yes": .* \(and 1 more\)\n {2}timeout "300": has no unit; allowed: 300s, 300m or 300h\n$/,
  ],
  [
    'a secret as an argument, which the error must not repeat',
    ['secret', 'set', 'db', 'hunter2'],
    '',
    /Expected 1 argument but got 2\.; other users can see arguments/,
  ],
  ['an empty secret', ['secret', 'set', 'db'], '', /^carillon: the value of db is empty: printf .* secret set db\n$/],
  [
    'a bad schedule',
    ['job', 'put', '-'],
    '{"name":"a","schedule":"61 * * * *","command":"x"}',
    /schedule "?61 \* \* \* \*/,
  ],
  ['broken JSON', ['job', 'put', '-'], '{"name"', /job file - is not JSON/],
  ['a list item that is not a job', ['job', 'put', '-'], '[7]', /job file -, job 1: a job is a JSON object/],
  ['--name with a list of jobs', ['job', 'put', '-', '--name', 'a'], '[]', /--name cannot be used with several jobs/],
  [
    'text that is not UTF-8',
    ['job', 'put', '--name', 'a', '--schedule', '@daily', '--command', 'echo caf\ufffd'],
    '',
    /command "echo caf\ufffd": its text is not UTF-8/,
  ],
  ['no job', ['job', 'put'], '', /no job given: specify a file/],
  ['a missing file', ['job', 'put', 'nowhere.json'], '', /job file nowhere.json: there is no such file/],
  [
    'a name without its flag',
    ['job', 'put', 'backup', '--schedule', '@daily', '--command', 'date'],
    '',
    /job file backup: there is no such file; to create a job of that name, .*: carillon job add backup\n$/,
  ],
  [
    'a schedule without quotes',
    ['job', 'put', '--name', 'a', '--schedule', '@every', '5m', '--command', 'date'],
    '',
    /job file 5m: there is no such file; a schedule with spaces must be quoted, as in --schedule '@every 5m'\n$/,
  ],
  [
    'an unquoted cron expression',
    ['job', 'put', '--name', 'a', '--schedule', '0', '3', 'src', 'test', '--command', 'date'],
    '',
    /^carillon: one file at a time, not 3; a schedule with spaces must be quoted/,
  ],
  [
    'a change of one field by flags alone',
    ['job', 'put', '--name', 'a', '--schedule', '@daily'],
    '',
    /^carillon: job a: --command or --executor is missing, and put replaces a job as a whole; .* job update a --schedule /,
  ],
  [
    'a change of the timeout by flags alone',
    ['job', 'put', '--name', 'a', '--timeout', '5m'],
    '',
    /job update a --timeout VALUE\n/,
  ],
  [
    'a whole crontab line as the schedule',
    ['job', 'put', '--name', 'a', '--schedule', '0 3 * * * /bin/backup.sh'],
    '',
    /^carillon: job a: schedule .*: is a whole crontab line; allowed: schedule "0 3 .*, and command "\/bin\/backup/,
  ],
  [
    'an executor option passed as a flag',
    ['job', 'put', '--name', 'a', '--schedule', '@daily', '--command', 'date', '--cwd', '/tmp'],
    '',
    /^carillon: --cwd is an option of the executor: write --executor-config 'cwd=\/tmp'\n$/,
  ],
  [
    'a crontab',
    ['job', 'put', '-'],
    '# m h\n0 3 * * * /bin/a\n',
    /^carillon: job file -: a job is a JSON object such as /,
  ],
  [
    'a schedule without quotes in a preview',
    ['schedule', 'preview', '0', '3', 'src', 'test'],
    '',
    /^carillon: expected one schedule; quote it if it contains spaces: /,
  ],
  ['a directory', ['job', 'put', '.'], '', /job file \.: it is a directory/],
  ['a tag without a value', ['job', 'put', '--name', 'a', '--tag', 'web'], '', /--tag web: write name=value/],
  [
    'a non-numeric count',
    ['job', 'put', '--name', 'a', '--retries', 'two'],
    '',
    /--retries two: must be a whole number/,
  ],
  ['an unknown job', ['job', 'get', 'nobody'], '', /there is no job 'nobody'/],
  ['a non-numeric limit', ['job', 'list', '--limit', 'abc'], '', /^carillon: --limit abc: must be a whole number\n$/],
  [
    'an invalid limit for executions',
    ['job', 'executions', 'a', '--limit', 'x'],
    '',
    /--limit x: must be a whole number/,
  ],
  ['a negative limit for fires', ['job', 'fires', 'a', '--limit', '-1'], '', /--limit -1: must be a whole number/],
  ['a non-numeric start', ['job', 'list', '--start', 'b'], '', /--start b: must be a whole number/],
  ['an unknown flag', ['job', 'list', '--colour'], '', /unknown option '--colour'/],
  [
    'an exec command with options but without --',
    ['exec', 'ls', '-la'],
    '',
    /unknown option '-la'\n\(usage: carillon exec \[options\] -- <command\.\.\.>;/,
  ],
  ['an empty name', ['job', 'delete', ''], '', /^carillon: '' is not a valid name: specify a job, run or node\n$/],
  ['the name ..', ['job', 'delete', '..'], '', /^carillon: '\.\.' is not a valid name/],
  [
    'a missing name',
    ['job', 'run'],
    '',
    /argument 'name'\n\(usage: carillon job run \[options\] <name>; see carillon job run --help/,
  ],
  [
    'an unknown command',
    ['job', 'paint'],
    '',
    /unknown command 'paint'\n\(commands: add, update, copy, export, put, get, list, .*; see carillon job --help/,
  ],
  [
    'a command that has another name',
    ['job', 'remove', 'a', '--now'],
    '',
    /^carillon: there is no command 'job remove': carillon job delete NAME deletes .*\n$/,
  ],
  ['the nonexistent command job kill', ['job', 'kill', 'a'], '', /'job kill': carillon job stop NAME/],
  ['help for a mistyped command', ['help', 'qeue'], '', /unknown command qeue \(did you mean queue\?\)\n$/],
  ['help for a mistyped subcommand', ['job', 'help', 'lsit'], '', /did you mean list\?/],
  ['edit without its group', ['edit', 'a'], '', /carillon job update NAME/],
  ['enqueue without its group', ['enqueue', 'a'], '', /carillon queue enqueue NAME/],
  ['retry without its group', ['retry', 'a'], '', /carillon run retry ID/],
  ['the nonexistent command alert', ['alert', 'add'], '', /carillon notification add NAME/],
  ['the nonexistent command notify', ['notify'], '', /carillon notification add NAME/],
  ['the nonexistent command docs', ['docs'], '', /'carillon docs': .*manual.*carillon --help/],
  ['cancel without its group', ['cancel', 'a'], '', /carillon run cancel ID/],
  ['pausing a label without a value', ['job', 'pause', '--label', 'team'], '', /--label team: write name=value/],
  ['resuming a label without a value', ['job', 'resume', '--label', 'team'], '', /--label team: write name=value/],
  ['listing by a malformed label', ['job', 'list', '--label', 'team:db'], '', /--label team:db: write name=value/],
  ['a pause without a target', ['job', 'pause'], '', /specify either job names, or --label or --all/],
  [
    'a number of hours without its unit',
    ['run', 'failures', '--since', '24'],
    '',
    /--since 24: has no unit; write 24s, 24m or 24h/,
  ],
  ['a --from without its unit', ['job', 'fires', 'a', '--from', '2'], '', /--from 2: has no unit; write 2s, 2m or 2h/],
  [
    'a job timeout without its unit',
    ['job', 'put', '--name', 'a', '--schedule', '@daily', '--command', 'date', '--timeout', '2'],
    '',
    /timeout "2": has no unit; allowed: 2s, 2m or 2h/,
  ],
  ['a commonly guessed command', ['logs', 'a', '-f'], '', /no command 'carillon logs': carillon job logs NAME shows/],
  [
    'an option and its synonym',
    ['job', 'put', '--label', 'a=1', '--metadata', 'b=2'],
    '',
    /--label.* cannot be used with/,
  ],
  ['--cron', ['job', 'put', '--cron', '@daily'], '', /unknown option '--cron'; use --schedule$/m],
  ['--tz', ['schedule', 'preview', '@daily', '--tz', 'UTC'], '', /unknown option '--tz'; use --timezone$/m],
  ['--since for --from', ['job', 'fires', 'a', '--since', '1h'], '', /unknown option '--since'; use --from$/m],
  ['--until for --to', ['job', 'upcoming', '--until', '1h'], '', /unknown option '--until'; use --to$/m],
  [
    'a timeout without its unit',
    ['run', 'wait', '0-2a-h1', '--timeout', '5'],
    '',
    /--timeout 5: has no unit; write 5s, 5m or 5h/,
  ],
  ['a bad timeout', ['job', 'run', 'a', '--timeout', 'soon'], '', /--timeout soon: write a duration/],
] as const) {
  test(`${what} gives exit status 125 and an error without a stack trace`, async () => {
    const { cli, backend } = await serve();

    const { code, out, error } = await cli(args, input);

    assert.equal(code, 125, error);
    assert.match(error, expected);
    assert.doesNotMatch(error, /\n {4}at /, 'no stack trace');
    assert.equal(out, '');
    assert.equal(backend.submissions.length, 0);
  });
}

test('`job put` accepts an address without http://', async () => {
  const { cli, backend, url } = await serve();
  const address = url.replace('http://', '');

  const cron = ['--schedule', '0 3 * * *', '--timezone', 'Europe/Berlin', '--metadata', 'team=db'];
  const put = await cli(['job', 'put', '--name', 'a', '--command', 'date', ...cron, '--url', address]);
  const preview = await cli(['schedule', 'preview', '0 3 * * *', '--timezone', 'Europe/Berlin']);

  assert.deepEqual([put.code, preview.code], [0, 0], put.error + preview.error);
  const { schedule, timezone, metadata } = backend.stored.get('a')?.job ?? {};
  assert.deepEqual([schedule, timezone, metadata], ['0 3 * * *', 'Europe/Berlin', { team: 'db' }]);
  assert.match(preview.out, /\(Europe\/Berlin\)/);
});

test('all validation errors in a job document are reported together', async () => {
  const { cli } = await serve();

  const { code, error } = await cli(['job', 'put', '-'], '{"name":"A","schedule":"@hourly","retries":-1,"timezone":7}');

  assert.equal(code, 125);
  assert.match(error, /timezone/);
  assert.match(error, /retries/);
});

test('help for a guessed command shows the real one, and exits with status 0', async () => {
  const { cli } = await serve();

  const [queues, kill] = [await cli(['help', 'queues']), await cli(['job', 'help', 'kill'])];

  assert.deepEqual([queues.code, kill.code], [0, 0]);
  assert.match(queues.out, /'carillon queues': carillon queue list/);
  assert.match(kill.out, /'job kill': carillon job stop NAME/);
});
