/** `carillon plan` and `carillon apply` against a real node: output, stored jobs and exit codes. */
import assert from 'node:assert/strict';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { before, describe, test } from 'node:test';
import { carillon, type DevNode, metricOf, startDevNode, temporaryDirectory } from '../helpers/dev-node.ts';
import { freePort } from '../helpers/free-port.ts';
import { projectRoot } from '../helpers/project-root.ts';

type Files = Readonly<Record<string, string | Uint8Array>>;

async function createFolder(files: Files): Promise<string> {
  const root = await temporaryDirectory();
  for (const [name, text] of Object.entries(files)) {
    await mkdir(dirname(join(root, name)), { recursive: true });
    await writeFile(join(root, name), text);
  }
  return root;
}

const job = (name: string, fields = 'retries: 0') =>
  `name: ${name}
schedule: 0 3 * * *
command: date
targets: 1
${fields}
`;

describe('job files', () => {
  let node: DevNode;
  before(async () => {
    node = await startDevNode();
  });
  const jobOf = async (name: string) => (await node.call('GET', `/v1/jobs/${name}`)).body;

  test('`plan` shows new jobs, changes and next run times, and `apply` stores the jobs', async () => {
    const root = await createFolder({
      'a.yaml': job('first'),
      'deep/er/b.json': '[{"name":"second","parent_job":"first","command":"date"}]',
    });

    const plan = await node.cli('plan', '-f', root);
    const applied = await node.cli('apply', '-f', root);
    const again = await node.cli('plan', '-f', root);
    await writeFile(join(root, 'a.yaml'), job('first', 'metadata: {team: db}').replace('0 3', '30 4'));
    const changed = await node.cli('plan', '-f', root, '--json');

    assert.deepEqual([plan.code, applied.code, again.code, changed.code], [1, 0, 0, 1], plan.error + applied.error);
    assert.match(plan.out, /^\+ first .*\n {4}schedule +0 3 \* \* \*\n(?:.*\n)+ {4}next +\d{4}-\d\d-\d\dT03:00:00Z\n/);
    assert.match(plan.out, /\n2 to add, 0 to change, 0 to remove, 0 unchanged\n$/);
    assert.match(again.out, /^no change: 2 jobs are as the files say\n$/);
    const { jobs, ...counts } = JSON.parse(changed.out);
    assert.deepEqual(counts, { created: 0, changed: 1, removed: 0, unchanged: 1 });
    assert.deepEqual(jobs[0].changes, [
      { field: 'schedule', before: '0 3 * * *', after: '30 4 * * *' },
      { field: 'metadata.team', before: null, after: 'db' },
    ]);
    assert.match(jobs[0].next_before[0], /T03:00:00Z$/);
    assert.match(jobs[0].next_after[0], /T04:30:00Z$/);
  });

  test('`apply` reports all errors in all files with line numbers, and stores nothing', async () => {
    const root = await createFolder({
      'a.yaml': `${job('good')}---\n${job('twice')}`,
      'b.yaml': `${job('twice')}---\n${job('late', 'retries: -1').replace('0 3', '61 3')}`,
      'c.yaml': 'name: child\nparent_job: nobody\ncommand: date\n',
      'd.yaml': 'name: star\nschedule: * * * * *\ncommand: date\n',
      'e.json': '{"name": "typo",\n"schedul": "@daily", "command": "date"}',
      'f.yaml': 'name: x\nparent_job: y\ncommand: date\n---\nname: y\nparent_job: x\ncommand: date\n',
    });

    const { code, error } = await node.cli('apply', '-f', root);

    assert.equal(code, 125);
    for (const expectedError of [
      /b\.yaml:1: job twice is already defined in .*a\.yaml:7\n/,
      /b\.yaml:8: job late: schedule "61 3 \* \* \*": /,
      /b\.yaml:11: job late: retries -1: /,
      /c\.yaml:2: job child: parent_job nobody: there is no such job/,
      /d\.yaml is not YAML: line 2: .* write schedule: '\* \* \* \* \*'\n/,
      /e\.json:2: job typo: unknown field schedul/,
      /f\.yaml:2: job x: parent_job y: the dependencies form a cycle/,
    ])
      assert.match(error, expectedError);
    assert.equal((await node.call('GET', '/v1/jobs/good')).status, 404);
  });

  test('`plan` shows no change for a job that is written in an equivalent notation', async () => {
    const baseJob = {
      schedule: '0 0 * * *',
      command: 'date',
      timeout: '2m',
      executor_config: { env: 'PORT=5432', mem_limit: '1MB' },
      retries: 2,
      concurrency: 'forbid',
      owner: 'me',
      metadata: { a: '1', b: '2' },
    };
    const { owner: _owner, command: _command, ...others } = baseJob;
    const spellings = {
      'short-schedule': { ...baseJob, schedule: '@daily' },
      'blanks-in-schedule': { ...baseJob, schedule: ' 0  0 * * ?' },
      'other-units': { ...baseJob, timeout: '120s', executor_config: { env: 'PORT=5432', mem_limit: '1024KB' } },
      'option-as-map': { ...baseJob, executor_config: { env: { PORT: 5432 }, mem_limit: '1MB' } },
      'number-as-text': { ...baseJob, retries: '2' },
      'word-in-capitals': { ...baseJob, concurrency: 'Forbid' },
      'field-in-capitals': { ...others, command: 'date', Owner: 'me' },
      'other-order': { ...baseJob, metadata: { b: '2', a: '1' } },
      'long-command': {
        ...others,
        owner: 'me',
        executor: 'shell',
        executor_config: { ...baseJob.executor_config, shell: true, command: 'date' },
      },
      'written-defaults': { ...baseJob, tags: null, grace: '10s', ephemeral: false, on_lost: 'fail', parent_job: '' },
    };
    const named = (name: string, fields: object) => ({ name, ...fields });
    await node.call('PUT', '/v1/jobs', { body: Object.keys(spellings).map((name) => named(name, baseJob)) });
    const documents = Object.entries(spellings).map(([name, fields]) => named(name, fields));
    const root = await createFolder({ 'all.json': JSON.stringify(documents) });

    const { code, out } = await node.cli('plan', '-f', root);

    assert.deepEqual([out, code], ['no change: 10 jobs are as the files say\n', 0]);
  });

  test('the JSON output of `job list` and `job get` is a valid job file, for which `plan` shows no change', async () => {
    const root = await createFolder({ 'a.yaml': job('kept', 'env: {A: "1"}\nretry: {delay: 5s}\nretries: 3') });
    await node.cli('apply', '-f', root);
    const list = await node.cli('job', 'list', '--json');
    const singleJob = await node.cli('job', 'get', 'kept', '--json');
    const files = await createFolder({ 'all.json': list.out });

    const plans = [
      await node.cli('plan', '-f', files),
      await node.cli('plan', '-f', await createFolder({ 'b.json': singleJob.out })),
    ];

    assert.deepEqual(
      plans.map(({ code }) => code),
      [0, 0],
      plans.map(({ out, error }) => out + error).join(),
    );
  });

  test('`apply` keeps jobs paused or disabled, unless the file says otherwise', async () => {
    const root = await createFolder({ 'a.yaml': `${job('paused')}---\n${job('off')}` });
    await node.cli('apply', '-f', root);
    const exported = await createFolder({ 'a.json': (await node.cli('job', 'get', 'off', '--json')).out });
    await node.cli('job', 'pause', 'paused');
    await node.cli('job', 'disable', 'off');

    const plans = [await node.cli('plan', '-f', root), await node.cli('plan', '-f', exported)];
    await writeFile(join(root, 'a.yaml'), `${job('paused', 'owner: me')}---\n${job('off', 'owner: me')}`);
    const applied = await node.cli('apply', '-f', root);
    const after = [await jobOf('paused'), await jobOf('off')];
    await writeFile(join(root, 'a.yaml'), job('off', 'owner: me\ndisabled: false'));
    await node.cli('apply', '-f', root);

    assert.deepEqual([...plans.map(({ code }) => code), applied.code], [0, 0, 0], applied.error);
    assert.match(plans[0]?.error ?? '', /disabled by an operator and left disabled: off;/);
    assert.deepEqual([after[0]?.['owner'], after[1]?.['owner'], after[1]?.['disabled']], ['me', 'me', true]);
    assert.notEqual(after[0]?.['paused'], null);
    assert.equal((await jobOf('off'))['disabled'], false);
  });

  test('a plan shows environment variables except secrets, and merges identical warnings', async () => {
    const extra = 'env: {PATH: /opt/bin, DB_PASSWORD: hunter22}\nnotify: {on: [failed]}\nowner_email: ann@example.org';
    const root = await createFolder({ 'a.yaml': job('mails-1', extra), 'b.yaml': job('mails-2', extra) });

    const [text, json] = [await node.cli('plan', '-f', root), await node.cli('plan', '-f', root, '--json')];

    assert.match(text.out, /\n {4}env\.PATH +\/opt\/bin\n/);
    assert.match(text.out, /\n {4}env\.DB_PASSWORD +set, not shown\n/);
    assert.doesNotMatch(text.out + json.out, /hunter22/);
    assert.match(json.out, /\{"field":"env\.PATH","before":null,"after":"\/opt\/bin"\}/);
    assert.deepEqual(text.error.match(/^.*--mail-host.*$/gm)?.length, 1, text.error);
    assert.match(text.error, /2 jobs \(mails-1, mails-2\): notify sends email, but this server has no --mail-host/);
  });

  test('a job that was changed between plan and write is not overwritten, and the other jobs are stored', async () => {
    const desired = (name: string) => ({ name, schedule: '@hourly', command: 'date' });
    await node.call('POST', '/v1/jobs', { body: desired('raced') });
    const planned = await node.call('POST', '/v1/plan', { body: [desired('raced'), desired('calm'), desired('new')] });
    await node.call('POST', '/v1/jobs', { body: { ...desired('raced'), owner: 'somebody' } });
    await node.call('POST', '/v1/jobs', { body: desired('new') });
    const documents = planned.items.map(({ name, modified_index }) => ({ ...desired(String(name)), modified_index }));

    const { items } = await node.call('POST', '/v1/apply', { body: documents });

    assert.deepEqual(
      items.map(({ outcome, problem }) => [outcome, (problem as { code: string } | undefined)?.code]),
      [
        ['refused', 'changed'],
        ['created', undefined],
        ['refused', 'changed'],
      ],
    );
    assert.equal((await jobOf('raced'))['owner'], 'somebody');
  });

  test('a saved plan does not change or remove jobs that were modified after the plan was saved', async () => {
    const label = 'metadata: {team: kept}';
    const root = await createFolder({
      'a.yaml': ['taken', 'free', 'gone', 'missed'].map((name) => job(name, label)).join('---\n'),
    });
    await node.cli('apply', '-f', root);
    await writeFile(
      join(root, 'a.yaml'),
      ['taken', 'free'].map((name) => job(name, `${label}\nowner: me`)).join('---\n'),
    );
    const [file, prune] = [join(root, 'jobs.plan'), ['--prune', '--label', 'team=kept']];

    const planned = await node.cli('plan', '-f', join(root, 'a.yaml'), ...prune, '--out', file);
    const both = await node.cli('apply', '--plan', file, '-f', root);
    for (const name of ['taken', 'gone'])
      await node.call('POST', '/v1/jobs', { body: { ...(await jobOf(name)), displayname: 'by a colleague' } });
    const applied = await node.cli('apply', '--plan', file, '--yes');
    const again = await node.cli('plan', '-f', join(root, 'a.yaml'), ...prune, '--out', file);
    const second = await node.cli('apply', '--plan', file, '--yes');

    assert.deepEqual(
      [planned.code, both.code, applied.code, again.code, second.code],
      [1, 125, 125, 1, 0],
      applied.error + second.error,
    );
    assert.match(applied.error, /job 'taken' has been changed since it was read: .*plan and apply again/);
    assert.match(applied.out, /\n1 job is stored, 1 refused\n$/);
    assert.match(second.out, /\n1 job is stored, 2 removed\n$/);
  });

  test('`apply` does not prune a job that was modified since the plan', async () => {
    const root = await createFolder({ 'a.yaml': job('left', 'metadata: {team: gone}'), 'b.json': '[]' });
    await node.cli('apply', '-f', root);
    const file = join(root, 'jobs.plan');

    await node.cli('plan', '-f', join(root, 'b.json'), '--prune', '--label', 'team=gone', '--out', file);
    await node.call('POST', '/v1/jobs', { body: { ...(await jobOf('left')), displayname: 'needed' } });
    const { code, error } = await node.cli('apply', '--plan', file, '--yes');

    assert.deepEqual([code, (await jobOf('left'))['displayname']], [125, 'needed']);
    assert.match(error, /job 'left' has been changed since it was read/);
  });

  test('piping edited `job list` output to `job put` does not overwrite concurrent changes', async () => {
    await node.call('PUT', '/v1/jobs', {
      body: ['ours', 'theirs'].map((name) => ({ name, schedule: '@hourly', command: 'date', targets: 1 })),
    });
    const list = await node.cli('job', 'list', '--search', 'rs', '--json');
    const desired = (JSON.parse(list.out) as object[]).map((listedJob) => ({ ...listedJob, owner: 'me' }));
    await node.call('POST', '/v1/jobs', { body: { ...(await jobOf('theirs')), owner: 'ann' } });

    const { code, error } = await carillon(['job', 'put', '-'], { CARILLON_URL: node.url }, JSON.stringify(desired));

    assert.deepEqual([code, (await jobOf('ours'))['owner'], (await jobOf('theirs'))['owner']], [125, 'me', 'ann']);
    assert.match(error, /job 'theirs' has been changed since it was read/);
  });

  test('pruning removes only jobs with the given label, children first, and requires confirmation', async () => {
    const label = 'metadata: {team: git}';
    const child = `name: leaf\nparent_job: trunk\ncommand: date\n${label}\n`;
    const root = await createFolder({
      'a.yaml': `${job('trunk', label)}---\n${child}---\n${job('stays', label)}`,
      'b.yaml': job('stranger'),
    });
    await node.cli('apply', '-f', root);
    const files = await createFolder({ 'a.yaml': job('stays', label) });
    const prune = ['-f', files, '--prune', '--label', 'team=git'];

    const unlabelled = await node.cli('apply', '-f', files, '--prune');
    const plan = await node.cli('plan', ...prune);
    const unconfirmed = await node.cli('apply', ...prune);
    const untouched = (await node.call('GET', '/v1/jobs/leaf')).status;
    const applied = await node.cli('apply', ...prune, '--yes');

    assert.deepEqual(
      [unlabelled.code, plan.code, unconfirmed.code, applied.code],
      [125, 1, 125, 0],
      unconfirmed.out + unconfirmed.error,
    );
    assert.match(
      plan.out,
      /^- leaf\n.*\n\n- trunk\n {4}next {2}\S+T03:00:00Z -> never\n\n0 to add, 0 to change, 2 to remove, 1 unchanged\n$/,
    );
    assert.match(unconfirmed.error, /2 jobs would be removed with their history, so add --yes/);
    assert.equal(untouched, 200);
    const replies = ['leaf', 'trunk', 'stays', 'stranger'].map((name) => node.call('GET', `/v1/jobs/${name}`));
    assert.deepEqual(
      (await Promise.all(replies)).map(({ status }) => status),
      [404, 404, 200, 200],
    );
  });

  test('applying an empty directory removes no jobs', async () => {
    const root = await createFolder({ 'notes.txt': 'none' });

    const { code, error } = await node.cli('apply', '-f', root, '--prune', '--label', 'team=git', '--yes');

    assert.equal(code, 125);
    assert.match(error, /^ignored, .*notes\.txt\ncarillon: no job in /);
  });

  test('files with a BOM or CRLF are read', async () => {
    const text = job('encoded', 'owner: Jürgen');
    const root = await createFolder({
      'a.yaml': text.replaceAll('\n', '\r\n'),
      'b.yml': `\ufeff${job('marked')}`.replaceAll('\n', '\r\n'),
    });

    const { code, error } = await node.cli('apply', '-f', root);

    assert.equal(code, 0, error);
    assert.equal((await jobOf('encoded'))['owner'], 'Jürgen');
  });

  test("the manual's example is a valid job file", async () => {
    const page = await readFile(join(projectRoot(), 'docs/jobs-in-git.md'), 'utf8');
    const [, example = ''] = /^```yaml\n([\s\S]*?)^```/m.exec(page) ?? [];

    const { code, out, error } = await node.cli('plan', '-f', await createFolder({ 'backup.yaml': example }));

    assert.equal(code, 1, error);
    assert.match(out, /^\+ backup /);
  });

  test('`job put` accepts YAML', async () => {
    const root = await createFolder({ 'a.yaml': job('by-put') });

    const { code, error } = await node.cli('job', 'put', join(root, 'a.yaml'));

    assert.equal(code, 0, error);
    assert.equal((await jobOf('by-put'))['schedule'], '0 3 * * *');
  });

  test('`apply` can be repeated for a job with several parents, even if one parent is not defined in the files', async () => {
    await node.cli('job', 'put', '--name', 'extract-it', '--schedule', '@daily', '--command', 'date');
    const load = 'name: load-it\nafter: extract-it\ncommand: date\n';
    const root = await createFolder({
      'a.yaml': `${load}---\nname: report-it\nafter: extract-it, load-it\ncommand: date\n`,
    });

    const first = await node.cli('apply', '-f', root);
    const second = await node.cli('apply', '-f', root);

    assert.deepEqual([first.code, second.code], [0, 0], second.error);
  });

  test('a thousand jobs are planned and stored in a few requests, and the next `apply` completes an interrupted one', async () => {
    const names = Array.from({ length: 1_001 }, (_unused, index) => `many-${index}`);
    const root = await createFolder({ 'all.yaml': names.map((name) => job(name)).join('---\n') });
    const half = await createFolder({
      'half.yaml': names
        .slice(0, 400)
        .map((name) => job(name))
        .join('---\n'),
    });
    await node.cli('apply', '-f', half);
    const requestCount = (name: string) =>
      metricOf(node, `carillon_requests_total{door="http",operation="${name}",status="200"}`);
    const before = [await requestCount('plan'), await requestCount('apply')];

    const applied = await node.cli('apply', '-f', root);

    assert.equal(applied.code, 0, applied.error);
    assert.match(applied.out, /\n601 to add, 0 to change, 0 to remove, 400 unchanged\n601 jobs are stored\n$/);
    const after = [await requestCount('plan'), await requestCount('apply')];
    assert.deepEqual([(after[0] ?? 0) - (before[0] ?? 0), (after[1] ?? 0) - (before[1] ?? 0)], [3, 2]);
  });

  test('`plan` and `apply` exit with 125 without a server or with an invalid flag', async () => {
    const root = await createFolder({ 'a.yaml': job('a') });

    const results = [
      await node.cli('plan'),
      await node.cli('plan', '--colour'),
      await node.cli('plan', '-f', join(root, 'gone')),
      await node.cli('plan', '-f', root, '--url', `http://127.0.0.1:${await freePort()}`),
      await node.cli('apply', '-f', root, '--label', 'team=db'),
    ];

    assert.deepEqual(
      results.map(({ code }) => code),
      [125, 125, 125, 125, 125],
    );
  });
});
