/** Property test of placement, with a leader and four nodes that fill up, drain, crash and restart. */
import assert from 'node:assert/strict';
import { type Random, randomInteger, seededRandom } from '../../../src/base/random.ts';
import type { AttemptOutcome, RefusalReason } from '../../../src/jobs/execution.ts';
import { fc } from '../../helpers/seed.ts';
import { casesBySize } from '../../helpers/size.ts';
import { test } from '../../helpers/slow.ts';
import { makeFinish, makeJob, SECOND_MS } from '../machine.ts';
import { Server } from '../server.ts';

const STEP_MS = 100;
const FAULTY_STEPS = 900;
/** Longer than a node's absence, a wait for it and the run itself. */
const QUIET_STEPS = 1_500;
const SLOT_WAIT_MS = 2_000;

interface Attempt {
  readonly execution: string;
  readonly sinceMs: number;
  /** Null while it waits for a slot. */
  endMs: number | null;
}

/** A fake executor node, with only the behaviour that the leader observes. */
class Node {
  readonly name: string;
  readonly started: string[] = [];
  readonly #server: Server;
  readonly #random: Random;
  readonly #known = new Set<string>();
  #attempts: Attempt[] = [];
  #boot = 0;
  #slots = 1;
  #isDraining = false;
  #restartAtMs = 0;
  #isUp = false;

  constructor(name: string, server: Server, random: Random) {
    this.name = name;
    this.#server = server;
    this.#random = random;
  }

  receiveOrder(execution: string, session: number): void {
    if (!this.#isUp || session !== this.#server.node(this.name)?.session || this.#known.has(execution)) return;
    this.#known.add(execution);
    this.#attempts.push({ execution, sinceMs: this.#nowMs, endMs: null });
  }

  /** Reports an attempt that never started here, or started before a restart. */
  reconcile(execution: string): void {
    if (!this.#isUp || this.#attempts.some((attempt) => attempt.execution === execution)) return;
    if (this.started.includes(execution)) this.#finish(execution, 'lost');
    else this.#finish(execution, 'refused', 'never-started');
  }

  step(isFaulty: boolean): void {
    const random = this.#random;
    if (!this.#isUp) {
      if (this.#nowMs >= this.#restartAtMs || !isFaulty) this.#start();
      return;
    }
    if (isFaulty && random() < 0.001) return this.#goDown();
    if (isFaulty && random() < 0.002) this.#isDraining = true;
    if (this.#isDraining && this.#attempts.length === 0) {
      this.#server.leave(this.name);
      return this.#goDown();
    }
    this.#server.heartbeat(this.name, { isDraining: this.#isDraining });
    for (const attempt of this.#attempts) this.#stepAttempt(attempt);
  }

  #stepAttempt(attempt: Attempt): void {
    const { execution, sinceMs, endMs } = attempt;
    const running = this.#attempts.filter((other) => other.endMs !== null).length;
    if (endMs !== null && this.#nowMs < endMs) return;
    if (endMs === null && !this.#isDraining && running < this.#slots) {
      attempt.endMs = this.#nowMs + randomInteger(this.#random, 0, 4 * SECOND_MS);
      this.started.push(execution);
      return;
    }
    const isRefused = endMs === null && (this.#isDraining || this.#nowMs - sinceMs >= SLOT_WAIT_MS);
    if (endMs === null && !isRefused) return;
    this.#attempts = this.#attempts.filter((other) => other !== attempt);
    if (isRefused) this.#finish(execution, 'refused', this.#isDraining ? 'draining' : 'no-slot');
    else this.#finish(execution, this.#random() < 0.2 ? 'failed' : 'succeeded');
  }

  #start(): void {
    this.#boot += 1;
    this.#slots = randomInteger(this.#random, 1, 3);
    this.#isUp = true;
    this.#isDraining = false;
    this.#server.hello(this.name, { boot: this.#boot, slots: this.#slots });
  }

  #goDown(): void {
    this.#isUp = false;
    this.#attempts = [];
    this.#restartAtMs = this.#nowMs + randomInteger(this.#random, 0, 30 * SECOND_MS);
  }

  #finish(execution: string, outcome: AttemptOutcome, reason: RefusalReason | '' = ''): void {
    const finishes = [makeFinish(execution, outcome, { reason })];
    this.#server.from({ type: 'finish', node: this.name, boot: this.#boot, finishes });
  }

  get #nowMs(): number {
    return this.#server.machine.clock.now();
  }
}

/** Runs a random scenario, and returns the nodes in their final state. */
function simulate(server: Server, random: Random): readonly Node[] {
  const nodes = ['n1', 'n2', 'n3', 'n4'].map((name) => new Node(name, server, random));
  server.lead();
  for (const node of nodes) node.step(false);
  server.advance(2 * SECOND_MS);
  const onLost = random() < 0.5 ? 'retry' : 'fail';
  const jobs = [
    makeJob({ name: 'all', schedule: '*/10 * * * * *', targets: 'all', retries: 1, onLost, keepRuns: 1_000 }),
    makeJob({ name: 'two', schedule: '*/7 * * * * *', targets: 2, retries: 2, keepRuns: 1_000 }),
  ];
  for (const job of jobs) server.submit({ type: 'put-job', job, runOnCreate: false });
  let delivered = 0;
  for (let step = 0; step < FAULTY_STEPS + QUIET_STEPS; step += 1) {
    // Disabling the jobs would also hold their retries.
    for (const job of step === FAULTY_STEPS ? jobs : [])
      server.submit({ type: 'put-job', job: { ...job, schedule: '@manually' }, runOnCreate: false });
    for (const node of nodes) node.step(step < FAULTY_STEPS);
    server.advance(STEP_MS);
    for (const { node, message } of server.toNodes.slice(delivered)) {
      const recipient = nodes.find(({ name }) => name === node);
      if (message.type === 'execute')
        for (const item of message.items) recipient?.receiveOrder(item.execution, item.session);
      if (message.type === 'reconcile') for (const { execution } of message.executions) recipient?.reconcile(execution);
    }
    delivered = server.toNodes.length;
  }
  return nodes;
}

test('under random node faults every run ends, no attempt starts twice, and no node is used twice by one multi-node run', {
  slow: true,
}, async () => {
  await fc.assert(
    fc.property(fc.nat(), (seed) => {
      const server = new Server();
      const nodes = simulate(server, seededRandom(seed));

      const { machine } = server;
      for (const name of ['all', 'two']) assert.deepEqual(machine.openRuns(machine.uid(name) as string), []);
      assert.equal(machine.state.meta.waits, 0);
      const started = nodes.flatMap((node) => node.started);
      assert.equal(new Set(started).size, started.length);
      for (const node of nodes) {
        // Drop the attempt number: a target may be retried on the same node.
        const targets = new Set(node.started.map((execution) => execution.slice(0, execution.lastIndexOf('-'))));
        const runs = [...targets].map((target) => target.slice(0, target.lastIndexOf('-')));
        assert.equal(new Set(runs).size, runs.length, `${node.name} has two targets of one run`);
      }
    }),
    { numRuns: casesBySize(40) },
  );
});
