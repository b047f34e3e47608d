/** Examples for each row of `docs/reference/imports.md`. A unit test imports them, and an integration test runs them. */
import { carillon } from '../cli.ts';

export type Source = 'crontab' | 'kubernetes' | 'dkron';

export interface Example {
  /** The row's first cell. */
  readonly subject: string;
  readonly text: string;
  readonly flags?: readonly string[];
  /** All warnings of the import, in order. Default: none. */
  readonly warnings?: readonly RegExp[];
  /** Expected fields of the imported job. */
  readonly fields?: Readonly<Record<string, unknown>>;
  /** Values that the job has once it is saved. */
  readonly stored?: object;
  /** If set, the job is run, and must succeed with this output. */
  readonly output?: RegExp;
}

type Expected = Omit<Example, 'subject' | 'text'>;

/** Stands for the address of the test's HTTP server. */
export const SITE = 'http://site.invalid';
export const SECRET = { name: 'work.db.login', value: 'correct-horse' };

export async function importExample(source: Source, { text, flags = [] }: Example) {
  return carillon(['import', source, '-', '--timezone', 'Europe/Berlin', ...flags], { input: text });
}

function cron(subject: string, text: string, expected: Expected = {}): Example {
  return { subject, text, ...expected };
}

const MAILTO = 'MAILTO=ops@example.org';
const MAILS = /cron mails any output/;

const CRONTAB: readonly Example[] = [
  cron('machine', '@daily echo a', { fields: { targets: 1 }, output: /^a\n$/ }),
  cron('machine', '@daily a', { flags: ['--host', 'web1'], warnings: [/any one node.*--tag/] }),
  cron('machine', '@daily a', { flags: ['--host', 'web1', '--tag', 'at=web1'], fields: { tags: { at: 'web1' } } }),
  cron('`@reboot`', '@reboot a', { warnings: [/every node.*--tag/] }),
  cron('`@reboot`', '@reboot a', { flags: ['--tag', 'at=web1'] }),
  cron('day fields', '0 9 */2 * 1 a', { fields: { schedule: '0 9 */2 * +1' } }),
  cron('seconds, year', '0 15 3 * * * * a', { fields: { schedule: '0 15 3 * * * *' }, warnings: [/is seconds/] }),
  cron('DST', '30 2 * * * a', { fields: { clock_change: { missing: 'next', repeated: 'once' } } }),
  cron('DST', '30 * * * * true', { fields: { clock_change: undefined }, output: /^$/ }),
  cron('downtime', '@daily a', { fields: { catch_up: 'none' } }),
  cron('`CRON_TZ`', 'CRON_TZ=Asia/Tokyo\n@daily a', { fields: { timezone: 'Asia/Tokyo' }, warnings: [/Debian/] }),
  cron('random times', 'RANDOM_DELAY=5\n0~9 9 * * * a', { warnings: [/without a delay/, /from the job name/] }),
  cron('`5/15`', '5/15 * * * * a', { warnings: [/5-59\/15/] }),
  cron('overlaps', '@daily -q -s echo a', { fields: { concurrency: 'forbid' }, output: /^a\n$/ }),
  cron('overlaps', '@daily ls -s', { fields: { concurrency: undefined } }),
  cron('environment', `${MAILTO}\nTZ=JST-9\nA=" b, c"\n@daily -n echo "$PATH$A $MAILTO $(date +\\%z)"`, {
    fields: { timezone: 'Europe/Berlin' },
    output: /^\/usr\/bin:\/bin b, c ops@example.org \+0900\n$/,
  }),
  cron('`SHELL`', 'SHELL=/bin/bash\n@daily echo {1..3}', { output: /^1 2 3\n$/ }),
  cron('pipelines', '@daily /bin/true | wc -l', { fields: { pipefail: true } }),
  cron('pipelines', '@daily /bin/false | wc -l && echo next', { output: /^0\nnext\n$/ }),
  cron('scripts', '@daily /bin/false; echo next', { fields: { errexit: false }, output: /^next\n$/ }),
  cron('directory', '@daily pwd; echo ~', { flags: ['--home', '/usr'], output: /^\/usr\n\/usr\n$/ }),
  cron('directory', '@daily cd /usr && ./bin/env pwd', { output: /^\/usr\n$/ }),
  cron('directory', '@daily cd /usr && ~/a', { warnings: [/--home/] }),
  cron('user', 'USER=db\n@daily root a', {
    fields: { executor_config: { su: 'root', cwd: '/root' } },
    warnings: [/USER: .*dropped/],
  }),
  cron('`%`', '@daily cat%a%5\\%', { warnings: [/first %/], output: /^a\n5%\n$/ }),
  cron('`\\\\`', "@daily /bin/echo 'a\\\\b'", { warnings: [/one backslash/], output: /^a\\\\b\n$/ }),
  cron('`MAILTO`', `${MAILTO}\n@daily /a\n@daily /b`, {
    fields: { notify: { to: ['ops@example.org'] } },
    warnings: [/input:1: MAILTO: cron mails any output/],
  }),
  ...['/a >/dev/null', '/a 2>&1 >/log'].map((line) =>
    cron('`MAILTO`', `${MAILTO}\n@daily ${line}`, { warnings: [MAILS] }),
  ),
  cron('`MAILTO`', `${MAILTO}\n@daily /a; /b >/log 2>&1`, { warnings: [MAILS] }),
  cron('`MAILTO`', `${MAILTO}\n@daily /a &>/log`, { warnings: [MAILS, /hides (?:the|its) failure/] }),
  cron('`MAILTO`', `${MAILTO}\n@daily /a >/dev/null 2>&1\n@daily cd /srv && b >> /log 2>/errors\n@daily -n /c`),
  cron('local mail', 'MAILTO=root\n@daily a', { warnings: [/local mailbox/] }),
  cron('local mail', `${MAILTO}\nMAILTO=""\n@daily a`, { fields: { notify: undefined } }),
  cron('`MAILFROM`', 'MAILFROM=cron@example.org\n@daily a', { warnings: [/--mail-from/] }),
];

type Parts = Partial<Record<'spec' | 'job' | 'pod' | 'container', object>>;

function cronJob(subject: string, { spec, job, pod, container }: Parts, expected: Expected = {}): Example {
  const containers = [{ name: 'c', image: 'busybox', command: ['date'], ...container }];
  const jobTemplate = { spec: { ...job, template: { spec: { containers, ...pod } } } };
  const metadata = { name: 'report', namespace: 'work' };
  const text = JSON.stringify({ kind: 'CronJob', metadata, spec: { schedule: '0 9 * * *', jobTemplate, ...spec } });
  return { subject, text, ...expected };
}

function inShell(subject: string, container: object, { warnings = [], ...expected }: Expected): Example {
  const all = [/needs what is in the image/, ...warnings];
  return cronJob(subject, { container }, { ...expected, flags: ['--executor', 'shell'], warnings: all });
}

const IN_CONTAINER = ['--executor', 'container'];
const RETRY = { delay: '10s', factor: 2, max_delay: '6m', node: 'any' };
const EMPTY = { command: ['sh', '-c', 'echo "[$A]"'], env: [{ name: 'A', value: null }] };
const LOGIN = { name: 'LOGIN', valueFrom: { secretKeyRef: { name: 'db', key: 'login' } } };
const SET_SECRET = /carillon secret set work\.db\.login$/;
const MOUNTS = { volumeMounts: [{ name: 'v', mountPath: '/data', subPath: 'shop' }] };

const KUBERNETES: readonly Example[] = [
  cronJob('time zone', { spec: { timeZone: 'Asia/Tokyo' } }, { fields: { timezone: 'Asia/Tokyo' } }),
  cronJob('`Forbid`', { spec: { concurrencyPolicy: 'Forbid' } }, { fields: { concurrency: 'queue' } }),
  cronJob(
    '`Forbid`',
    { spec: { concurrencyPolicy: 'Forbid', startingDeadlineSeconds: 30 } },
    { fields: { concurrency: 'forbid' }, warnings: [/up to 30s late.*concurrency: queue/] },
  ),
  cronJob('`Replace`', { spec: { concurrencyPolicy: 'Replace' } }, { fields: { concurrency: 'replace' } }),
  cronJob('`startingDeadlineSeconds`', { spec: { startingDeadlineSeconds: 61 } }, { warnings: [/catch_up: none/] }),
  cronJob('`suspend`', { spec: { suspend: true } }, { fields: { disabled: true }, warnings: [/suspend: /] }),
  cronJob('`backoffLimit`', {}, { fields: { retries: 6, retry: RETRY, on_lost: 'retry' } }),
  cronJob(
    '`activeDeadlineSeconds`',
    { job: { activeDeadlineSeconds: 9 } },
    { fields: { timeout: '9s', retry: { ...RETRY, on: ['failed', 'lost'] } }, warnings: [/each of the 7 attempts/] },
  ),
  cronJob('pod policies', { job: { completions: 3, parallelism: 1 } }, { warnings: [/: completions: .*whole Job/] }),
  cronJob('pod policies', { job: { completions: 3, backoffLimit: 0 } }),
  cronJob('pod policies', { job: { completions: 3 } }, { flags: IN_CONTAINER, warnings: [/completions: ignored/] }),
  cronJob('termination', {}, { fields: { grace: '30s' } }),
  cronJob('termination', { pod: { terminationGracePeriodSeconds: 0 } }, { fields: { grace: '0s' } }),
  cronJob('termination', { pod: { terminationGracePeriodSeconds: 7_200 } }, { fields: { grace: '3600s' } }),
  cronJob('history', { spec: { failedJobsHistoryLimit: 7 } }, { fields: { keep_runs: 7 } }),
  cronJob('empty `value:`', { container: EMPTY }, { output: /\[\]\n$/ }),
  inShell('empty `value:`', EMPTY, { output: /^\[\]\n$/ }),
  inShell('image', { command: null, args: ['a'] }, { warnings: [/entrypoint/] }),
  inShell(
    '`$(VAR)`',
    {
      command: ['/bin/echo', '$(B)', '$$(A)', '$(date)'],
      env: [
        { name: 'A', value: 'a' },
        { name: 'B', value: '$(A) b' },
      ],
    },
    { output: /^a b \$\(A\) \$\(date\)\n$/ },
  ),
  inShell('`$(VAR)`', { args: ['$(LOGIN)'], env: [LOGIN] }, { warnings: [SET_SECRET, /nothing replaces \$\(LOGIN\)/] }),
  inShell(
    '`secretKeyRef`',
    { command: ['sh', '-c', 'echo "$LOGIN $DSN" | tr o 0'], env: [LOGIN, { name: 'DSN', value: 'as $(LOGIN)' }] },
    { warnings: [SET_SECRET], output: /^c0rrect-h0rse as c0rrect-h0rse\n$/ },
  ),
  inShell(
    'other variables',
    { env: [{ name: 'A', valueFrom: { configMapKeyRef: {} } }], envFrom: [{ secretRef: {} }] },
    { warnings: [/variable A .*to env/, /envFrom: .*to env/] },
  ),
  inShell('volumes', MOUNTS, { warnings: [/dropped: volumeMounts$/] }),
  cronJob(
    'volumes',
    {
      container: MOUNTS,
      pod: { volumes: [{ name: 'v', hostPath: { path: '/srv' } }], securityContext: { runAsUser: 7, runAsGroup: 8 } },
    },
    {
      flags: IN_CONTAINER,
      fields: {
        executor_config: {
          image: 'busybox',
          entrypoint: 'date',
          user: '7:8',
          volumes: '/srv/shop:/data',
          pull: 'always',
        },
      },
    },
  ),
  cronJob(
    'other pod settings',
    { pod: { nodeSelector: { a: 'b' }, affinity: {} }, container: { resources: { limits: { cpu: 1 } } } },
    { flags: IN_CONTAINER, warnings: [/dropped: nodeSelector, limits.cpu$/] },
  ),
];

function dkron(subject: string, job: object, expected: Expected = {}): Example {
  const text = JSON.stringify({ name: 'report', schedule: '@manually', ...shell('true'), ...job });
  return { subject, text, ...expected };
}

function shell(command: string, options: object = {}): object {
  return { executor: 'shell', executor_config: { command, shell: 'true', ...options } };
}

/** The site redirects the request, and then responds with status 500. */
const AS_IN_DKRON = { expectCode: '500', redirectToGet: 'true' };

function http(options: object): object {
  return { executor: 'http', executor_config: { method: 'POST', url: `${SITE}/moved`, ...options } };
}

const OUTAGE = /outage.*catch_up: none/;
const PARENT = { retries: 1, dependent_jobs: ['child'] };

const DKRON: readonly Example[] = [
  dkron('nodes', {}, { fields: { targets: 'all' }, output: /^$/ }),
  dkron(
    'time zone',
    { schedule: '@daily', timezone: 'Asia/Tokyo' },
    { fields: { timezone: 'Europe/Berlin' }, warnings: [OUTAGE, /not in Asia\/Tokyo/] },
  ),
  dkron(
    'DST',
    { schedule: '0 0 9 * * *', catch_up: 'none' },
    { stored: { clock_change: { missing: 'next', repeated: 'once' } }, output: /^$/ },
  ),
  dkron('outages', { schedule: '@every 1h' }, { warnings: [OUTAGE] }),
  dkron('pipelines', shell('/bin/true | wc -l'), { fields: { pipefail: true }, warnings: [/pipefail: false/] }),
  dkron('pipelines', shell('/bin/false | wc -l && echo next'), { output: /^0\nnext\n$/ }),
  dkron('scripts', shell('/bin/false; echo next'), { fields: { errexit: false }, output: /^next\n$/ }),
  dkron('environment', shell('echo "[$REGION]"'), { warnings: [/--inherit-env/], output: /^\[\]\n$/ }),
  dkron('environment', shell('B=b; echo $A $B $ENV_JOB_NAME', { env: 'A=a' }), { output: /^a b \S+\n$/ }),
  dkron('`timeout`', shell('true', { timeout: '9s' }), { warnings: [/SIGTERM/] }),
  dkron('`#!/bin/bash -e`', shell('#!/bin/bash -e\necho {1..2}'), { warnings: [/bash -e$/], output: /^1 2\n$/ }),
  dkron('backslashes', shell('/bin/echo "a\\.b"', { shell: 'false' }), {
    warnings: [/backslash/],
    output: /^a\\\.b\n$/,
  }),
  dkron('a successful retry', PARENT, { warnings: [/successful retry/] }),
  dkron('HTTP status', http({ ...AS_IN_DKRON, headers: '["User-Agent: mine"]' }), {
    output: /GET by mine failed/,
  }),
  dkron('HTTP status', http({ headers: '["User-Agent: mine"]' }), { warnings: [/expectCode/, /redirectToGet/] }),
  dkron('`User-Agent`', http(AS_IN_DKRON), { warnings: [/User-Agent/], output: /by carillon\// }),
  dkron('notifications', { owner_email: 'ann@example.org' }, { warnings: [/one per node/] }),
  dkron('notifications', { owner_email: 'ann@example.org', tags: { role: 'web:1' } }),
];

export const EXAMPLES: ReadonlyMap<Source, readonly Example[]> = new Map([
  ['crontab', CRONTAB],
  ['kubernetes', KUBERNETES],
  ['dkron', DKRON],
]);
