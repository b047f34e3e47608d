/** Outside systems that call webhooks and publish NATS messages. They repeat deliveries, and some use a wrong secret. */
import { createHmac } from 'node:crypto';
import type { HookHeaders } from '../../../src/api/request.ts';
import { CodedError } from '../../../src/base/errors.ts';
import { randomInteger } from '../../../src/base/random.ts';
import { triggersOf } from '../../../src/jobs/triggers.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { EVENT_PREFIX } from '../checks/event-checks.ts';
import { check } from '../checks/violation.ts';
import { between, chance, pick, STREAMS } from '../draw.ts';
import { readableState } from '../runtime/node-status.ts';
import { Participant } from '../runtime/participant.ts';
import type { SimEventSources, SimSubscription } from '../runtime/sim-event-sources.ts';
import type { SimNode } from '../runtime/sim-node.ts';
import type { World } from '../runtime/world.ts';
import { drawName, PLAIN_JOB } from './job-draws.ts';
import { WEBHOOK_SECRET } from './job-field-draws.ts';
import { readStreams } from './stream-readers.ts';
import type { Workload } from './workload.ts';

const SUBJECTS = ['orders.created', 'orders.paid', 'mail.in.new'] as const;
const BURST_MAX = 8;
const REPEAT_MS_MAX = 5_000;
const DELIVERY_TIMEOUT_MS = 5_000;

export class EventSenders extends Participant {
  #events = 0;
  #requests = 0;

  constructor(world: World) {
    super(world, STREAMS.events);
  }

  start(): void {
    this.repeat(this.world.plan.eventEveryMs, () => {
      const { random } = this;
      const [isHook, name, subject] = [chance(random, 0.5), this.#drawHookName(), pick(random, SUBJECTS)];
      for (let remaining = chance(random, 0.2) ? randomInteger(random, 2, BURST_MAX) : 1; remaining > 0; remaining -= 1)
        this.#send(
          isHook ? (payload, id) => this.#callWebhookOnAnyServer(name, payload, id) : this.#publish.bind(this, subject),
        );
      for (const server of this.world.servers) {
        const eventSources = chance(random, 0.3) ? this.#eventSourcesOf(server) : undefined;
        if (eventSources !== undefined) readStreams(this.world, random, server, eventSources);
      }
    });
  }

  /** After the faults: every server subscribes to the subjects of the current jobs, and every event starts a run. */
  async checkService(workload: Workload): Promise<void> {
    const { world } = this;
    if (!world.plan.hasAllFields) return;
    const name = 'fresh-events';
    const triggers = { webhookSecret: WEBHOOK_SECRET, natsSubjects: ['fresh.*'] };
    const job = { ...PLAIN_JOB, name, executorConfig: { command: 'true' }, targets: 1, ...triggers };
    workload.submit(world.steadyLeader, workload.make({ type: 'put-job', job, runOnCreate: false }));
    const isSubscribed = (server: SimNode): boolean => {
      const expectedSubjects = subjectsOf(world, server);
      const subscribed = this.#subscriptionsOf(server);
      return (
        expectedSubjects.has('fresh.*') &&
        subscribed.length === expectedSubjects.size &&
        subscribed.every(({ subject }) => expectedSubjects.has(subject))
      );
    };
    await world.runUntil(
      () => world.servers.filter(isSubscribed).length === world.servers.length,
      DELIVERY_TIMEOUT_MS,
      () => 'a subscription to every subject on every server',
    );
    const payloads = world.servers.flatMap((server) => {
      const [webhookPayload, natsPayload] = [this.#nextPayload(), this.#nextPayload()];
      this.#callWebhook(server, name, webhookPayload, { secret: WEBHOOK_SECRET });
      const subscription = this.#subscriptionsOf(server).find(({ subject }) => subject === 'fresh.*');
      subscription?.deliver('fresh.event', natsPayload, undefined);
      return [webhookPayload, natsPayload];
    });
    const missing = (): string[] =>
      payloads.filter((expectedPayload) => world.invariants.events.runsOf(name, expectedPayload).length === 0);
    await world.runUntil(
      () => missing().length === 0,
      DELIVERY_TIMEOUT_MS,
      () => `a run for ${missing().join(', ')}`,
    );
  }

  /** Picks a job name, usually of a job that has a webhook. */
  #drawHookName(): string {
    const { ledger } = this.world.invariants;
    const jobs = [...ledger.uids].flatMap((uid) => ledger.jobOf(uid) ?? []).filter((job) => job.webhookSecret !== '');
    return jobs.length > 0 && chance(this.random, 0.8) ? pick(this.random, jobs).name : drawName(this.random);
  }

  #nextPayload(): string {
    this.#events += 1;
    return `${EVENT_PREFIX}${this.#events}`;
  }

  /** Only an event with a delivery id may be sent twice. */
  #send(deliver: (payload: string, id: string | undefined) => void): void {
    const { random, world } = this;
    const payload = this.#nextPayload();
    const id = chance(random, 0.7) ? payload : undefined;
    deliver(payload, id);
    if (id === undefined || chance(random, 0.6)) return;
    world.clock.after(between(random, 0, pick(random, [10, REPEAT_MS_MAX])), () => {
      if (!this.isStopped) deliver(payload, id);
    });
  }

  #callWebhookOnAnyServer(name: string, payload: string, delivery: string | undefined): void {
    const { random, world } = this;
    const hasWrongSecret = chance(random, 0.1);
    const secret = hasWrongSecret ? 'a-wrong-secret' : WEBHOOK_SECRET;
    const signature = `sha256=${createHmac('sha256', secret).update(payload).digest('hex')}`;
    const credentials = chance(random, 0.5) ? { secret } : { signature };
    this.#callWebhook(
      pick(random, world.servers),
      name,
      payload,
      { ...credentials, delivery, event: 'push' },
      hasWrongSecret,
    );
  }

  #callWebhook(server: SimNode, name: string, payload: string, hook: HookHeaders, hasWrongSecret = false): void {
    const { world } = this;
    const { running } = server;
    const onAccepted = (run: string): void => {
      world.trace.add(server.name, `accepts ${payload} for ${name}: ${run}`);
      check(!hasWrongSecret, () => `${server.name} accepts a webhook call of ${name} with a wrong secret`);
      check(
        world.invariants.events.runsOf(name, payload).includes(run),
        () => `${server.name} acknowledged ${payload} with ${run}, but no committed entry gave that run the payload`,
      );
    };
    const onRejected = (error: unknown): void => {
      const isCoded = error instanceof CodedError;
      world.trace.add(server.name, `refuses ${payload} for ${name}: ${isCoded ? error.code : 'failure'}`);
      const isGoingDown = server.running !== running || readableState(server) === null;
      check(isCoded || isGoingDown, () => `${server.name}: a webhook call throws ${(error as Error).stack}`);
    };
    this.#eventSourcesOf(server)
      ?.callHook({ name, id: '', query: {}, body: Buffer.from(payload), hook })
      .then(
        ({ status, body }) =>
          world.guard(() => status === 202 && onAccepted((body as { readonly run: { readonly id: string } }).run.id)),
        (error: unknown) => world.guard(() => onRejected(error)),
      );
  }

  /** As NATS does: one matching subscription of each queue group gets the message. */
  #publish(subject: string, payload: string, id: string | undefined): void {
    const { random, world } = this;
    const matching = world.servers
      .flatMap((server) => this.#subscriptionsOf(server))
      .filter((subscription) => matches(subscription.subject, subject));
    for (const queue of new Set(matching.map((subscription) => subscription.queue))) {
      const group = matching.filter((subscription) => subscription.queue === queue);
      // While a job's subjects change, two groups may serve it. Without an id, their copies are separate events.
      const groupPayload = id === undefined ? this.#nextPayload() : payload;
      world.trace.add('world', `publishes ${groupPayload} on ${subject} to ${queue}`);
      pick(random, group).deliver(subject, groupPayload, id);
    }
  }

  #subscriptionsOf(server: SimNode): readonly SimSubscription[] {
    return [...(this.#eventSourcesOf(server)?.subscriptions ?? [])];
  }

  #eventSourcesOf(server: SimNode): SimEventSources | undefined {
    const makeRequestId = (): string => {
      this.#requests += 1;
      return `door-${this.#requests}`;
    };
    return server.openEventSources(makeRequestId, async () => subjectsOf(this.world, server));
  }
}

/** Job names by subject, from the server's state. */
function subjectsOf(world: World, server: SimNode): ReadonlyMap<string, readonly string[]> {
  const state = readableState(server);
  if (state === null) throw new CodedError('stopped', 'the node stops');
  const jobs = new Map<string, readonly string[]>();
  for (const name of world.invariants.names.keys()) {
    const uid = state.get(keys.name(name))?.uid;
    const job = uid === undefined ? undefined : state.get(keys.job(uid))?.job;
    for (const subject of triggersOf(job ?? {}).subjects) jobs.set(subject, [...(jobs.get(subject) ?? []), name]);
  }
  return jobs;
}

function matches(pattern: string, subject: string): boolean {
  return new RegExp(`^${pattern.replaceAll('.', '\\.').replaceAll('*', '[^.]+').replace('>', '.+')}$`).test(subject);
}
