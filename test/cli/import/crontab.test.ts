/** In the importer's notes, `place` is a line number, and `isLeftOut` marks an entry that was not imported. */
import assert from 'node:assert/strict';
import { checkJobs } from '../../../src/cli/commands/import/run-import.ts';
import { type CrontabOptions, importCrontab } from '../../../src/jobs/import/crontab.ts';
import { splitCommand } from '../../../src/jobs/import/crontab-command.ts';
import { hasUserColumn } from '../../../src/jobs/import/crontab-lines.ts';
import { NameAllocator, nameOfCommand } from '../../../src/jobs/import/job-names.ts';
import { createIntlZones } from '../../../src/jobs/schedule/time/intl-zones.ts';
import { test } from '../../helpers/slow.ts';
import { carillon } from '../cli.ts';

function read(text: string, options: Partial<CrontabOptions> = {}) {
  const imported = importCrontab(text, { zone: 'Europe/Berlin', hasUsers: false, ...options });
  return checkJobs(imported, { zones: createIntlZones(), nowMs: Date.UTC(2026, 0, 1) });
}

/** Omits the fields that all imported jobs share. */
function jobOf(text: string, options: Partial<CrontabOptions> = {}): Readonly<Record<string, unknown>> {
  const { jobs, notes } = read(text, options);
  assert.equal(jobs.length, 1, JSON.stringify(notes));
  const { targets, catch_up: catchUp, env, ...job } = jobs[0]?.document ?? { name: '' };
  const { PATH, SHELL, ...customEnv } = env as Readonly<Record<string, string>>;
  // cron does not catch up on missed runs.
  assert.deepEqual([targets, catchUp], [1, job['schedule'] === '@reboot' ? undefined : 'none']);
  assert.ok(PATH !== undefined && SHELL !== undefined);
  return Object.keys(customEnv).length === 0 ? job : { ...job, env: customEnv };
}

/** The environment variables that cron sets for every command. */
const CRON_DEFAULT_ENV = { PATH: '/usr/bin:/bin', SHELL: '/bin/sh' };

test('a crontab line becomes a shell job with its comment and time zone', () => {
  assert.deepEqual(jobOf('# Nightly backup\n30 2 * * * /opt/backup.sh /data >/dev/null 2>&1\n'), {
    name: 'backup-data',
    displayname: 'Nightly backup',
    schedule: '30 2 * * *',
    timezone: 'Europe/Berlin',
    command: '/opt/backup.sh /data >/dev/null 2>&1',
    clock_change: { missing: 'next', repeated: 'once' },
  });
});

test('as in cron, fixed-time lines run once across a DST change, and other lines follow the wall clock', {
  slow: true,
}, () => {
  for (const schedule of ['30 2 * * *', '0-20/10 2,3 * * 0', '@daily'])
    assert.deepEqual(jobOf(`${schedule} a`)['clock_change'], { missing: 'next', repeated: 'once' }, schedule);
  for (const schedule of ['*/30 2 * * *', '5 * * * *', '15 */2 * * *', '@hourly', '@reboot'])
    assert.equal(jobOf(`${schedule} a`)['clock_change'], undefined, schedule);
  assert.equal(jobOf('30 2 * * * a', { zone: 'UTC' })['clock_change'], undefined);
});

test('line endings, whitespace and quoting do not change the imported jobs', { slow: true }, () => {
  const canonicalText = 'MAILTO=ops@example.org\n# Rows\n\n0 3 * * 1 ./rows\n@hourly date\n';
  const jobs = JSON.stringify(read(canonicalText).jobs.map(({ document }) => document));

  for (const text of [
    canonicalText.replaceAll('\n', '\r\n'),
    canonicalText.replaceAll('\n', '\r'),
    canonicalText.trimEnd(),
    canonicalText.replaceAll(/^/gm, ' \t'),
    canonicalText.replaceAll('* ', '*\t \t'),
    canonicalText.replaceAll('\n', '  \n\n'),
    canonicalText.replace('MAILTO=ops@example.org', ' "MAILTO" = \'ops@example.org\' '),
  ])
    assert.equal(JSON.stringify(read(text).jobs.map(({ document }) => document)), jobs, JSON.stringify(text));
});

test('a crontab environment variable applies to the lines after it', () => {
  const text =
    'A=1\n@daily one\nA=2\nB="x y "\nCRON_TZ=Asia/Tokyo\n@daily two\nMAILTO=""\nSHELL=/bin/bash\n@daily three';
  const [one, two, three] = read(text, { zone: 'UTC' }).jobs.map(({ document }) => document);

  assert.deepEqual([one?.['env'], one?.['timezone']], [{ ...CRON_DEFAULT_ENV, A: '1' }, 'UTC']);
  assert.deepEqual([two?.['env'], two?.['timezone']], [{ ...CRON_DEFAULT_ENV, A: '2', B: 'x y ' }, 'Asia/Tokyo']);
  assert.deepEqual([two?.['command'], three?.['command']], ['two', '#!/bin/bash\nthree']);
  assert.deepEqual(three?.['env'], { ...CRON_DEFAULT_ENV, A: '2', B: 'x y ', MAILTO: '', SHELL: '/bin/bash' });
});

test('the first unescaped percent sign ends the command, and later ones are newlines in its input', () => {
  const table: readonly (readonly [string, string, string | undefined])[] = [
    ['date +\\%F', 'date +%F', undefined],
    ['mail bob%Dear Bob,%%100\\% yours%', 'mail bob', 'Dear Bob,\n\n100% yours\n'],
    ['cat%a', 'cat', 'a\n'],
    ['cat%', 'cat', ''],
    ['echo \\a \\\\', 'echo \\a \\\\', undefined],
  ];

  for (const [text, command, input] of table)
    assert.deepEqual(splitCommand(text), input === undefined ? { command } : { command, input });
});

test("imported schedules keep cron's meaning", { slow: true }, () => {
  const table: readonly (readonly [string, string])[] = [
    ['*/5 8-18 * * mon-fri', '*/5 8-18 * * mon-fri'],
    ['0 0 * * 5-0', '0 0 * * 5-7'],
    ['0 0 * * fri-0', '0 0 * * fri-7'],
    ['5/15 * * * *', '5 * * * *'],
    ['-0 1 * * *', '0 1 * * *'],
    ['0 0 13 * 5', '0 0 13 * 5'],
    ['0 0 */2 * *', '0 0 */2 * *'],
    ['@midnight', '@daily'],
    ['@annually', '@yearly'],
    ['@every_minute', '@minutely'],
    ['@reboot', '@reboot'],
  ];

  for (const [text, schedule] of table) assert.equal(jobOf(`${text} a`)['schedule'], schedule, text);
});

test('if cron requires both day fields to match, so does the imported schedule', () => {
  assert.equal(jobOf('0 9 1-7 * */7 report')['schedule'], '0 9 1-7 * +*/7');
  assert.equal(jobOf('0 9 */2 * 1-5/2 report')['schedule'], '0 9 */2 * +1-5/2');
  assert.equal(jobOf('0 9 1-7 * */7 report')['command'], 'report');
});

test('a random minute becomes a fixed one derived from the job name', () => {
  const { jobs } = read('0~59 3 * * * a');

  assert.equal(jobs[0]?.document['schedule'], '0~59 3 * * *');
  assert.match(jobs[0]?.notes.join() ?? '', /derives a fixed one from the job name/);
});

test('the user column of a system crontab is detected', () => {
  const detectUserColumn = (text: string, path = 'x') => hasUserColumn(path, text, text.split('\n'));

  assert.equal(detectUserColumn('root /bin/a\nwww-data php x'), true);
  assert.equal(detectUserColumn('backup /data\ngit pull'), false);
  assert.equal(detectUserColumn('root /bin/a\n/bin/b'), undefined);
  assert.equal(detectUserColumn('backup /data', '/etc/cron.d/own'), true);
  assert.equal(detectUserColumn('backup /data', 'roles/db/files/cron.d/own'), true);
  assert.equal(detectUserColumn('# m h dom mon dow user\tcommand\nann a'), true);
});

test('detection of the user column is inconclusive if the first word could be either a user or a program', () => {
  const detectUserColumn = (...commands: string[]) => hasUserColumn('x', '', commands);

  assert.equal(detectUserColumn('ann /srv/a', 'ann /srv/b'), undefined);
  assert.equal(detectUserColumn('ann /srv/a', 'bob /srv/b'), undefined);
  assert.equal(detectUserColumn('shop cd /srv && ./x'), undefined);
  assert.equal(detectUserColumn('shop cd /srv && ./x', 'shop sync-orders'), undefined);
  assert.equal(detectUserColumn('ann /srv/a', '/srv/b'), false);
  assert.equal(detectUserColumn('docker exec db /srv/dump', 'certbot renew'), false);
  for (const program of ['php', 'php8.2', 'python3.11', 'bash', 'find', 'rsync', 'test'])
    assert.equal(detectUserColumn(`${program} /srv/a`), false, program);
  assert.equal(detectUserColumn(), false);
  assert.equal(hasUserColumn('-', '# m h  dom mon dow   command', ['ann /srv/a']), false, 'as crontab -l prints it');
});

test('an imported job runs with the working directory, shell and user name that cron would use for its user', {
  slow: true,
}, () => {
  const systemJobOf = (line: string) => jobOf(line, { hasUsers: true, home: '/srv/me' });

  const root = systemJobOf('@daily root ./a');
  const ann = systemJobOf('@daily ann find /srv/tmp/$LOGNAME -delete');
  const withCd = systemJobOf('@daily ann cd / && run-parts --report /etc/cron.daily');
  const userCrontabJob = jobOf('@daily ./a', { user: 'ann' });
  const nobody = systemJobOf('@daily nobody /opt/count');

  assert.deepEqual([root['command'], root['executor_config']], ['./a', { su: 'root', cwd: '/root' }]);
  assert.deepEqual(
    [ann['command'], ann['executor_config']],
    ['cd || cd /\nfind /srv/tmp/$LOGNAME -delete', { su: 'ann' }],
  );
  assert.equal(nobody['command'], 'cd || cd /\n/opt/count');
  for (const relative of ['rm -r tmp/x', 'rm *', 'find . -delete', 'date >log', 'ls ~'])
    assert.equal(systemJobOf(`@daily ann ${relative}`)['command'], `cd || exit\n${relative}`);
  assert.equal(withCd['command'], 'cd / && run-parts --report /etc/cron.daily');
  assert.deepEqual([userCrontabJob['command'], userCrontabJob['executor_config']], ['cd || exit\n./a', { su: 'ann' }]);
});

test('a command that uses $USER or $LOGNAME is skipped if the user is unknown', () => {
  for (const name of ['$LOGNAME', '$USER', '$\x7bUSER}']) {
    const { jobs, notes } = read(`@daily find /srv/tmp/${name} -delete`);

    assert.deepEqual([jobs.length, notes[0]?.isLeftOut], [0, true], name);
    assert.match(notes[0]?.text ?? '', /--user$/);
  }
  assert.equal(read('@daily echo $LOGNAMES $USERS').jobs.length, 1);
});

test('CRON_TZ and a percent sign that truncates a command each produce a note', () => {
  const { jobs, notes } = read('CRON_TZ=Asia/Tokyo\n@daily tar cf "/b/$(date +%F).tar" /srv\n@daily date +\\%F');

  assert.deepEqual([notes[0]?.place, /Red Hat.*Debian/.test(notes[0]?.text ?? '')], [1, true]);
  assert.deepEqual(
    jobs.map((job) => [job.document['command'], job.notes.join().includes('first %')]),
    [
      ['tar cf "/b/$(date +', true],
      ['date +%F', false],
    ],
  );
});

test('anacrontab and systemd unit lines are recognised and not imported', () => {
  const anacron =
    '1 5 cron.daily nice run-parts /etc/cron.daily\n@monthly 45 cron.monthly nice run-parts /etc/cron.monthly';
  const { jobs, notes } = read(`${anacron}\n[Timer]\nOnCalendar=*-*-* 03:00:00\nOnBootSec=15min`);

  assert.equal(jobs.length, 0);
  assert.deepEqual(
    notes.map(({ text }) => text.replace(/, .*: write/, ': write')),
    [
      'a line of an anacrontab: write @daily nice run-parts /etc/cron.daily',
      'a line of an anacrontab: write @monthly nice run-parts /etc/cron.monthly',
      ...Array(3).fill('a line of a systemd unit: write a schedule and a command, such as 0 3 * * * /srv/run'),
    ],
  );
});

test('commands start in the home directory, if it is known', () => {
  const job = jobOf('HOME=/srv\n@daily ./a');

  assert.deepEqual([job['executor_config'], job['env']], [{ cwd: '/srv' }, { HOME: '/srv' }]);
  assert.match(read('@daily ./a').jobs[0]?.notes.join() ?? '', /--home/);
  assert.deepEqual(read('@daily ./a', { home: '/srv/ann' }).jobs[0]?.notes, []);
});

test('lines that cannot be imported are reported with their line number', () => {
  const { jobs, notes } = read('nonsense\n61 * * * * a\n0 0 1 1 *\nMAILTO=root\n@daily fine');

  assert.equal(jobs.length, 1);
  assert.deepEqual(notes.map(({ place, isLeftOut = false }) => [place, isLeftOut]).sort(), [
    [1, true],
    [2, true],
    [3, true],
    [4, false],
  ]);
});

test("crontab boilerplate and commented-out entries do not become the next job's display name", () => {
  const header = '# DO NOT EDIT THIS FILE - edit the master and reinstall.\n# (/etc/x installed on Mon Dec 21)';
  for (const precedingLines of [header, '# Each task\n#\n# m h  dom mon dow   command', '#0 5 * * * old', '# ------'])
    assert.equal(jobOf(`${precedingLines}\n0 1 * * * a`)['displayname'], undefined, precedingLines);
});

test('an imported job is named after the main program in its command', () => {
  const table: readonly (readonly [string, string])[] = [
    ['/usr/bin/php /srv/app/artisan schedule:run >> /dev/null 2>&1', 'artisan-schedule-run'],
    ['cd /srv && ./bin/clean-up.sh --all', 'clean-up'],
    ['test -x /usr/bin/certbot && certbot -q renew', 'certbot-renew'],
    ['[ -d /x ] && FOO=1 nice -n 10 rsync -a /data web:/copy', 'rsync-data-copy'],
    ['flock -n /run/x.lock python3 /opt/Sync_Users.py', 'sync_users'],
    ['/usr/bin/ruby /opt/report.rb', 'report'],
    ['"/opt/My App/run"', 'run'],
    ['if [ -x /opt/x ]; then /opt/x; fi', 'x'],
    ['test -x /usr/sbin/anacron || { cd / && run-parts --report /etc/cron.daily; }', 'run-parts-cron-daily'],
    ['for f in *.log; do gzip $f; done', 'gzip'],
    ['nice -n 10 flock -n /run/x.lock /opt/sync.sh # each night', 'sync'],
    ['/скрипты/отчёт.sh', 'отчёт'],
    ['%%%', ''],
  ];

  for (const [command, name] of table) assert.equal(nameOfCommand(command), name, command);
  const names = (options = {}) =>
    read('@daily a\n@hourly a\n@daily a', options).jobs.map(({ document }) => document.name);
  assert.deepEqual(names(), ['a', 'a-2', 'a-3']);
  assert.deepEqual(names({ host: 'Web1' }), ['web1-a', 'web1-a-2', 'web1-a-3']);
});

test('job names do not include the host name by default, so repeated imports give the same names', async () => {
  const { out, error } = await carillon(['import', 'crontab', '-'], { input: '0 1 * * * /opt/backup.sh\n' });

  assert.match(out, /^name: backup$/m, error);
});

test('a line that needs a working directory gets a warning if none is known', () => {
  const warned = [
    'python3 report.py',
    '/usr/bin/php artisan schedule:run',
    'cd app && /bin/a',
    'docker compose pull',
    'git pull',
  ];
  const others = ['python3 /srv/report.py', 'cd /srv && git pull', 'git -C /srv pull', 'backup.sh', 'ping example.com'];

  const isWarned = (line: string) => read(`@daily ${line}`).jobs[0]?.notes.join().includes('--home');

  assert.deepEqual([...warned, ...others].filter(isWarned), warned);
});

test('a section banner is no display name', () => {
  const titleBelow = (comments: string): unknown => jobOf(`${comments}\n30 2 * * * /bin/dump\n`)['displayname'];
  const banners = ['# ===== BACKUPS =====', '# --- BACKUPS', '##### BACKUPS #####', '## Backups ##', '# ── Backups ──'];

  for (const banner of banners) {
    assert.equal(titleBelow(`${banner}\n# Dump the shop`), 'Dump the shop', banner);
    assert.equal(titleBelow(`# End of reports\n${banner}`), undefined, banner);
  }
  assert.equal(titleBelow('##########\n# BACKUPS\n##########\n# Dump the shop'), 'Dump the shop');
  assert.equal(titleBelow('# ------\n# Dump the shop\n# ------'), 'Dump the shop');
  assert.equal(titleBelow('# --force is needed\n#\n# for C++'), '--force is needed for C++');
});

test('a highlighted notice does not hide the comment above it, and still counts for the name', () => {
  for (const notice of ['*** DO NOT REMOVE ***', "=== Don't touch ===", '--- Important ---'])
    assert.equal(jobOf(`# Dump the shop\n# ${notice}\n30 2 * * * /bin/dump\n`)['displayname'], 'Dump the shop', notice);
  assert.equal(jobOf('# Touch\n# *** DO NOT REMOVE ***\n30 2 * * * cd /srv\n')['name'], 'touch-do-not-remove');
});

test('a job that is named after its comment has a stable name', () => {
  assert.equal(jobOf('# === CHECKS ===\n# Touch\n30 2 * * * cd /srv\n')['name'], 'checks-touch');
});

test('a name that is taken gets the lowest free number', () => {
  const names = new NameAllocator(['a-3']);

  const taken = ['a', 'a', 'a-5', 'a', 'a', 'a-2', '', ''].map((name) => names.take(name));

  assert.deepEqual(taken, ['a', 'a-2', 'a-5', 'a-4', 'a-6', 'a-2-2', 'job', 'job-2']);
});
