import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createIntlZones } from '../../src/jobs/schedule/time/intl-zones.ts';
import { publicKey } from '../../src/messages/incidents/render-report.ts';
import { slackReport } from '../../src/messages/incidents/slack-report.ts';
import type { JobNotification } from '../../src/messages/notification.ts';
import { clusterNotification, renderHtml, renderNotification } from '../../src/messages/render.ts';
import { startWebReceiver } from '../helpers/web-receiver.ts';
import { createSender } from './create-sender.ts';
import { sampleReport } from './sample-notification.ts';

const CONTEXT = { cluster: 'main', nodeName: 's1', publicUrl: 'https://s1', zones: createIntlZones() };
const ONE_JOB = { jobs: 1, names: ['backup'] };

function slackText(message: JobNotification, charactersMax = 4_000): string {
  return slackReport(renderNotification(message, CONTEXT).report ?? assert.fail(), charactersMax);
}

test('an incident says what, how many, since when and why, with a link, a command and 50 names', () => {
  const [title, detail, names = ''] = slackText(sampleReport([{}])).split('\n');

  assert.equal(title, '*300 jobs have been failing since 03:05 Europe/Berlin: db1: connection refused*');
  assert.equal(detail, '1,180 failed runs · <https://s1/ui|Open in Carillon> · `carillon run failures`');
  assert.match(names, /^report-1, report-2, .*report-50, … and 250 more$/);
  assert.match(slackText(sampleReport([ONE_JOB])), /^\*backup has been .*\/ui\/jobs\/backup\|.*job why backup/s);
  assert.match(slackText(sampleReport([{ sinceMs: Date.parse('2026-12-23T22:00Z') }])), /since 2026-12-23 23:00/);
});

test('job names are sorted, so that readers can find their own', () => {
  const report = sampleReport([{ jobs: 3, names: ['report-10', 'report-2', 'backup'] }]);

  assert.match(slackText(report), /^backup, report-2, report-10$/m);
});

test('an end with a caveat does not read as a recovery', () => {
  const text = slackText(sampleReport([{ ...ONE_JOB, change: 'resolved', caveat: 'the job is paused' }]));

  assert.match(text, /backup, but the job is paused/);
  assert.doesNotMatch(text, /recovered|resolved/i);
});

test('any report fits Slack and Discord, and counts the changes that it omits', () => {
  for (const charactersMax of [2_000, 4_000])
    for (const text of ['x', '&'.repeat(3_000), '😀'.repeat(200)])
      for (const jobs of [1, 10_000]) {
        const change = { change: 'updated', kind: 'missed', cause: text, advice: text, names: [text, text], jobs };
        const report = sampleReport(Array(50).fill(change), { omitted: { open: 7, resolved: 3 } });

        const message = slackText(report, charactersMax);

        assert.ok(message.length <= charactersMax, `${message.length} characters`);
        assert.doesNotMatch(message, /\p{Cs}|&(?!amp;)/u);
        assert.equal(message.split('Update: ').length - 1 + Number(/(\d+) more changes/.exec(message)?.[1]), 60);
      }
});

test('errors and names in an incident stay text', () => {
  const text = '<!channel> <img> @everyone ``` [a](b)\nforged';
  const report = sampleReport([{ cause: text, names: [text] }]);

  assert.doesNotMatch(slackText(report), /<!|<img|@everyone|```|\]\(|^forged/m);
  assert.match(renderHtml(renderNotification(report, CONTEXT)), /&lt;img&gt;/);
  assert.doesNotMatch(renderHtml(renderNotification(report, CONTEXT)), /<img/);
});

test('similar causes have different public keys', () => {
  const keys = ['tags a=b', 'tags a-b', 'tags a b', `job ${'a'.repeat(300)}`, `job ${'a'.repeat(301)}`];

  assert.equal(new Set(keys.map((key) => publicKey('main', key))).size, keys.length);
});

test('a lost quorum reaches subscribers of incidents, on a subject that scoped tokens do not get', async () => {
  const file = { receivers: { bus: { type: 'nats' } }, rules: [{ on: 'incidents', to: 'bus' }] };
  const { sender, published } = createSender({}, file);
  const problem = { id: 'q', kind: 'no-quorum', subject: '', text: 'no quorum', sinceMs: 0 } as const;

  for (const happening of ['cluster-problem', 'cluster-recovered'] as const)
    await sender.send(clusterNotification({ happening, problem, advice: '', atMs: 1 }, false), null);

  assert.deepEqual(
    published.map(([subject, body]) => [subject, JSON.parse(body).incident.key, JSON.parse(body).incident.state]),
    ['open', 'resolved'].map((state) => ['carillon.main.events.cluster.incident', 'cluster-main-no-quorum', state]),
  );
});

test('a shared check stays down while an incident is open, and a notice is not sent in addition to its incident', async (t) => {
  const hook = await startWebReceiver();
  t.after(() => hook.close());
  const receivers = {
    shared: { type: 'healthchecks', url: `${hook.url}/all` },
    own: { type: 'healthchecks', url: `${hook.url}/{{.JobName}}` },
    chat: { type: 'slack', url: hook.url },
  };
  const { sender } = createSender({}, { receivers, rules: [{ on: 'incident', to: 'chat' }] });

  for (const [name, open] of [
    ['own', 1],
    ['shared', 1],
    ['shared', 0],
  ] as const)
    await sender.send(sampleReport([{ change: 'resolved' }], { open }), [name]);
  await sender.notify('the backup failed');

  assert.deepEqual(
    hook.requests.map(({ path }) => path),
    ['/cluster-main-error-1f', '/all/fail', '/all'],
  );
});

test('a returned quorum leaves a shared check down while its receiver has another incident', async (t) => {
  const hook = await startWebReceiver();
  t.after(() => hook.close());
  const check = (name: string) => ({ type: 'healthchecks', url: `${hook.url}/${name}` });
  const receivers = { shop: check('shop'), bank: check('bank') };
  const { sender } = createSender({}, { receivers, rules: [{ on: 'incident', to: ['shop', 'bank'] }] });
  const problem = { id: 'q', kind: 'no-quorum', subject: '', text: 'no quorum', sinceMs: 0 } as const;
  const recovery = clusterNotification({ happening: 'cluster-recovered', problem, advice: '', atMs: 1 }, false);

  await sender.send(recovery, null, new Map([['shop', 1]]));

  assert.deepEqual(hook.requests.map(({ path }) => path).sort(), ['/bank', '/shop/fail']);
});

test('the report of a restore says which incidents to close, and does not read as a recovery', () => {
  const text = slackText(sampleReport([{ kind: 'restore', change: 'resolved', jobs: 0, names: [] }]));

  assert.match(text, /^\*Cluster main was restored at 03:05 .*close them yourself/s);
  assert.doesNotMatch(text, /the backup/);
  assert.doesNotMatch(text, /recovered|resolved/i);
});
