/** Cluster problems on their way from the log to the receivers. */
import assert from 'node:assert/strict';
import { scopedBackend } from '../../../src/api/access/scoped-backend.ts';
import { CodedError, type ValidationError } from '../../../src/base/errors.ts';
import { CLUSTER_EVENT_NAMES } from '../../../src/jobs/problems/cluster-events.ts';
import type { Notifier } from '../../../src/messages/notification.ts';
import { NOOP_NOTIFIER } from '../../../src/messages/notifier-actor.ts';
import { clusterNotification } from '../../../src/messages/render.ts';
import { readRules } from '../../../src/messages/rules-file.ts';
import { VirtualCluster } from '../../api/virtual-cluster.ts';
import { test } from '../../helpers/slow.ts';
import { startWebReceiver } from '../../helpers/web-receiver.ts';
import { createSender } from '../../messages/create-sender.ts';

const on = CLUSTER_EVENT_NAMES;
const problem = { id: 'p1', kind: 'server-down', subject: 's2', text: 's2 is unreachable', sinceMs: 0 } as const;

test('each kind of receiver opens and resolves a problem, but only if its rule asks', {
  slow: true,
}, async (context) => {
  const { url, requests, close } = await startWebReceiver();
  context.after(close);
  const payload = '{{.JobName}} {{if eq .Success "true"}}resolve{{else}}trigger{{end}}';
  const asking = {
    slack: { type: 'slack', url: `${url}/slack` },
    pager: { type: 'webhook', url: `${url}/pager`, payload },
    checks: { type: 'healthchecks', url: `${url}/checks/{{.JobName}}` },
    cronitor: { type: 'cronitor', url: `${url}/cronitor` },
    bus: { type: 'nats' },
  };
  const receivers = { ...asking, old: { type: 'slack', url: `${url}/old` } };
  const rules = [{ on, to: Object.keys(asking) }, { to: 'old' }, { on: ['failed', 'recovered'], to: 'old' }];
  const { sender, published } = createSender({}, { receivers, rules });
  const got = (name: string): string =>
    requests.flatMap(({ path, body }) => (path.startsWith(`/${name}`) ? `${path} ${body}` : [])).join('§');

  for (const happening of on)
    await sender.send(clusterNotification({ happening, problem, advice: 'Start it.', atMs: 1 }, false), null);

  assert.equal(got('old'), '');
  assert.match(got('slack'), /Problem in cluster main: s2 is unreachable.*Start it.*§.*Resolved in cluster main/);
  assert.equal(got('pager'), '/pager cluster-main-server-down-s2 trigger§/pager cluster-main-server-down-s2 resolve');
  assert.match(got('checks'), /down-s2\/fail Problem.*§.*down-s2 Resolved/s);
  assert.match(got('cronitor'), /state=fail.*§.*state=complete/);
  assert.deepEqual(
    published.map(([subject, body]) => [subject, JSON.parse(body).kind, JSON.parse(body).problem.id]),
    on.map((event) => [`carillon.main.events.cluster.${event}`, 'server-down', 'p1']),
  );
  // The plain notice of a failed backup goes only to those who do not get it as a problem.
  assert.equal(await sender.notify('failed'), 1);
});

test('a rule that would send cluster problems only to owners is refused', () => {
  const errors: ValidationError[] = [];

  readRules({ rules: [{ on, to: 'owner' }] }, errors);

  assert.match(errors[0]?.message ?? '', /cluster problems have no owner/);
});

/** The first delivery fails. */
async function startCluster() {
  const { sender, published } = createSender({}, { receivers: { bus: { type: 'nats' } }, rules: [{ on, to: 'bus' }] });
  let tries = 0;
  const send: Notifier['send'] = async (message, only) =>
    ++tries === 1 ? [{ receiver: 'bus', error: 'is down' }] : sender.send(message, only);
  const cluster = new VirtualCluster(1, { notifier: { ...NOOP_NOTIFIER, send } });
  await cluster.start();
  const { backend, makeRequestId } = cluster.context;
  const noteAndWait = async (text: string | null, seconds: number): Promise<readonly string[]> => {
    const intent = { type: 'note-problem', note: { kind: 'stalled-clock', subject: '', text } } as const;
    await cluster.settled(backend.submit({ requestId: makeRequestId(), bodyHash: '', intent }));
    for (let second = 0; second < seconds; second += 1) await cluster.runFor(1_000);
    return published.map(([, body]) => JSON.parse(body).happening);
  };
  return { cluster, backend, noteAndWait };
}

test('a failed delivery is retried while cluster time is stalled', { slow: true }, async () => {
  const { cluster, noteAndWait } = await startCluster();

  cluster.server.skewMs -= 3_600_000;

  assert.deepEqual(await noteAndWait('stalled', 90), ['cluster-problem']);
});

test('an undelivered problem is hidden from scoped tokens, and never arrives after its recovery', {
  slow: true,
}, async () => {
  const { cluster, backend, noteAndWait } = await startCluster();
  const scoped = scopedBackend(backend, { jobs: ['*'] }, (what) => new CodedError('forbidden', what));
  const waiting = async ({ notifications }: typeof backend): Promise<number> =>
    (await cluster.settled(notifications.list({ isGivenUp: false, limit: 10 }))).items.length;

  await noteAndWait('stalled', 1);
  assert.deepEqual([await waiting(backend), await waiting(scoped)], [1, 0]);
  const [listed] = await cluster.send([{ method: 'GET', url: '/v1/messages' }]);
  assert.match(listed?.text ?? '', /"what":"failed","problem":"stalled-clock","job":""/);

  assert.deepEqual(await noteAndWait(null, 90), ['cluster-recovered']);
  assert.equal(await waiting(backend), 0);
});
