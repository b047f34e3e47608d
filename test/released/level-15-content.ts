/** What the data of release a4a1ec50 adds: incidents, ordered deliveries, error groups, join cycles and archives. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { until } from '../helpers/dev-node.ts';
import type { ApiClient } from '../helpers/fires.ts';
import { startMailServer } from '../helpers/mail-server.ts';
import { startWebReceiver } from '../helpers/web-receiver.ts';
import { drain } from './backlog.ts';
import { type Content, hasExpired } from './content.ts';
import { assertMatches, assertResponse } from './format-2-content.ts';
import { problemOf } from './level-13-content.ts';
import { ACCEPTED, runJob } from './level-14-content.ts';
import { redirecting } from './stored-receivers.ts';

type ByName<Value> = Readonly<Record<string, Value>>;
type Pairs<Second = string> = readonly (readonly [string, Second])[];

export interface Level15Content extends Content {
  /** Pieces of JSON as they were sent, by the path whose response contains them. */
  readonly texts: ByName<readonly string[]>;
  readonly replays: ByName<readonly RestoreStep[]>;
  readonly use_level_15: {
    readonly ports: readonly [http: number, mail: number];
    readonly errors: { readonly known: Pairs; readonly new: string };
    readonly exit_codes: readonly (readonly [job: string, payload: string, state: string, codes: number[]])[];
    readonly deliveries: Pairs;
    readonly restored_job: { readonly steps: Pairs<readonly string[]> };
    readonly joins: ByName<readonly string[][]>;
    /** Jobs and event types, by the receiver's path. */
    readonly incidents: ByName<Pairs>;
  };
}

export interface RestoreStep {
  readonly run?: string;
  readonly post?: string;
  readonly answers?: ByName<unknown>;
  readonly drain?: ByName<readonly string[]>;
}

interface Event {
  readonly id: string;
  readonly happening: string;
  readonly job: { readonly name: string };
  readonly run: { readonly id: string };
}

export interface Inboxes {
  readonly environment: ByName<string>;
  /** Waits for at least `count` different events. */
  eventsAt(path: string, count: number): Promise<readonly Event[]>;
  bodiesAt(path: string): readonly string[];
  mailTo(address: string): Promise<unknown>;
}

export async function startInboxes(
  context: TestContext,
  { ports }: Pick<Level15Content['use_level_15'], 'ports'>,
): Promise<Inboxes> {
  const [site, mail] = [await startWebReceiver(() => [200, '']), await startMailServer()];
  context.after(() => Promise.all([site.close(), mail.close()]));
  const bodiesAt = (path: string) => site.requests.filter((one) => one.path === path).map(({ body }) => body);
  return {
    environment: redirecting({ [ports[0]]: Number(new URL(site.url).port), [ports[1]]: mail.port }),
    eventsAt: (path, count) =>
      until(`${count} events at ${path}`, async () => {
        const events = bodiesAt(path).map((body): Event => JSON.parse(body));
        const unique = new Map(events.map((event) => [event.id, event]));
        return unique.size < count ? undefined : [...unique.values()];
      }),
    bodiesAt,
    mailTo: (address) => until('an email', async () => mail.mails.find(({ to }) => to.includes(address))),
  };
}

/** Runs the backlog, to check state that no response exposes. */
export async function drainLevel15(content: Level15Content, api: ApiClient, inboxes: Inboxes): Promise<void> {
  const { use_level_15: sent } = content;
  await assertTexts(content, api);
  await api.call('POST', '/v1/resume?all=true');
  await assertNotifications(content, api, inboxes);
  for (const [job, payload, state, codes] of sent.exit_codes)
    assertMatches(
      await runJob(api, job, { payload }),
      { state, executions: codes.map((code) => ({ exit_code: code })) },
      job,
    );
  for (const payload of [...sent.errors.known.map(([error]) => error), sent.errors.new]) {
    await runJob(api, 'logs', { payload });
    const isAcknowledged = Boolean((await problemOf(api, 'logs', 'unretried-failures'))?.['taken']);
    assert.equal(isAcknowledged, payload !== sent.errors.new, payload);
  }
  for (const [post, mail] of sent.restored_job.steps) await assertStep({ post, drain: { mail } }, api);
  if (!hasExpired(content.lapses, 'joins')) await finishJoins(content, api);
  assert.doesNotMatch((await api.call('GET', '/metrics')).text, /^carillon_damaged/m);
}

export async function assertTexts({ texts }: Pick<Level15Content, 'texts'>, api: ApiClient): Promise<void> {
  for (const [path, pieces] of Object.entries(texts)) {
    const { text } = await api.call('GET', path);
    for (const piece of pieces) assert.ok(text.includes(piece), `${path} lacks ${piece}`);
  }
}

export async function assertStep(
  { post, answers = {}, drain: queues = {} }: RestoreStep,
  api: ApiClient,
): Promise<void> {
  if (post !== undefined) await api.call('POST', post);
  for (const [path, answer] of Object.entries(answers)) await assertResponse(api, path, answer);
  for (const [job, inputs] of Object.entries(queues))
    assert.deepEqual(
      (await drain(api, job, inputs.length, 1)).map(({ input }) => input),
      inputs,
    );
}

async function assertNotifications(
  { use_level_15: sent }: Level15Content,
  api: ApiClient,
  inboxes: Inboxes,
): Promise<void> {
  const late = await inboxes.eventsAt('/tickets', sent.deliveries.length);
  assert.deepEqual(
    late.map(({ happening, run }) => [happening, run.id]),
    sent.deliveries,
  );
  for (const job of ['resolved', 'recovered', 'open-failure', 'deadline']) await runOnWorker(api, job);
  await api.call('DELETE', '/v1/jobs/open-backlog');
  for (const [path, ends] of Object.entries(sent.incidents)) {
    const events = await inboxes.eventsAt(path, ends.length);
    assert.deepEqual(events.map(({ job, happening }) => [job.name, happening]).sort(), ends);
  }
  await runJob(api, 'owned');
  await inboxes.mailTo('owner@example.org');
}

async function finishJoins({ use_level_15: { joins } }: Level15Content, api: ApiClient): Promise<void> {
  await drain(api, 'half-right', 1, 1, { result: 'right' });
  await drain(api, 'early-right', 1, 1, { error: 'the original fails' });
  for (const job of ['blocked-right', 'done-right']) await runOnWorker(api, job, { result: 'new right' });
  for (const [job, results] of Object.entries(joins)) {
    const tasks = await drain(api, job, results.length, 50);
    assert.deepEqual(
      tasks.map(({ parents }) => parents?.map(({ result }) => result).sort()),
      results,
      job,
    );
  }
}

/** The run succeeds unless `outcome` has an error. */
export async function runOnWorker(api: ApiClient, job: string, outcome: ByName<unknown> = {}): Promise<void> {
  await api.call('POST', `/v1/jobs/${job}/run?wait=false`, ACCEPTED);
  await drain(api, job, 1, 1, outcome);
}
