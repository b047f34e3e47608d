/**
 * Programs that do the work of jobs, as the client's `work` lets them: each says to any server what it has, and hears what to begin. Their
 * answers are lost, their servers die, and so do they. Each attempt begins once, and only while the cluster counts on the program.
 */
import { randomInteger } from '../../src/base/random.ts';
import type { WorkerAnswer, WorkerCall, WorkerEnd, WorkerTask } from '../../src/executors/workers/worker-call.ts';
import { workerNodeId } from '../../src/node/worker-registry.ts';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import type { JobRow, NameRow } from '../../src/scheduler/state/model/rows.ts';
import { between, chance, pick, SOURCES } from './draw.ts';
import { WORKED_FOR } from './job-draws.ts';
import { Player } from './player.ts';
import type { SimNode } from './sim-node.ts';
import { readableState } from './standing.ts';

const AGAIN_MS = 500;
const WAIT_MS = 2_000;
/** Then the call is taken for lost. */
const ANSWER_MS = 15_000;
const SLOTS = 2;
const LOST_SHARE = 0.05;

interface Run {
  readonly isTriedAgain: boolean;
  end: WorkerEnd | null;
}

interface Program {
  readonly worker: string;
  readonly runs: Map<string, Run>;
  /** All that it has begun. */
  readonly begun: Set<string>;
  place: string | null;
  isDead: boolean;
  /** It takes no more, and ends once it has done what it has. */
  isLeaving: boolean;
  /** By then nobody counts on what it runs, unless it hears from a server before. */
  validUntilMs: number;
}

export class Programs extends Player {
  readonly #running: Program[] = [];
  #count = 0;

  constructor(world: Player['world']) {
    super(world, SOURCES.programs);
  }

  start(): void {
    const { plan } = this.world;
    for (let number = 0; number < plan.programs; number += 1) this.#begin();
    this.repeat(plan.programDeathEveryMs, () => this.#end());
  }

  #begin(): void {
    this.#count += 1;
    const worker = `program-${this.#count}`;
    const life = { place: null, isDead: false, isLeaving: false, validUntilMs: 0 };
    const program: Program = { worker, runs: new Map(), begun: new Set(), ...life };
    this.#running.push(program);
    this.#say(program);
  }

  /** By a signal, or by one that gives it time. Another one takes its place. */
  #end(): void {
    const program = this.#running.shift();
    if (program === undefined) return;
    if (chance(this.random, 0.5)) program.isLeaving = true;
    else program.isDead = true;
    this.world.trace.add(program.worker, program.isDead ? 'is killed' : 'leaves');
    this.#begin();
  }

  /** `isBeside`: the call tells an end while another one waits for work, and no call follows it. */
  #say(program: Program, isBeside = false): void {
    const { clock, servers } = this.world;
    const server = pick(this.random, servers);
    const jobs = jobsAt(server);
    const sentMs = clock.monotonic();
    let isAnswered = false;
    const goOn = (answer: WorkerAnswer | null): void => {
      if (isAnswered || program.isDead) return;
      isAnswered = true;
      const isLost = answer === null || (this.world.plan.lossShare > 0 && chance(this.random, LOST_SHARE));
      if (!isLost) this.#hear(program, answer, sentMs);
      if (isBeside || (!isLost && program.isLeaving && program.runs.size === 0)) return;
      clock.after(isLost ? AGAIN_MS : 1, () => this.#say(program));
    };
    clock.after(ANSWER_MS, () => goOn(null));
    // Servers refuse to look for the work of others.
    if (jobs.length > 0) server.callWorker({ ...this.#callOf(program), jobs }, goOn);
    else clock.after(AGAIN_MS, () => goOn(null));
  }

  #callOf({ worker, runs, place, isLeaving }: Program): Omit<WorkerCall, 'jobs'> {
    const said = [...runs].map(([execution, { end }]) => ({ execution, output: '', progress: null, end }));
    const self = { worker, name: worker, slots: SLOTS, tags: {} };
    return { ...self, place, runs: said, waitMs: WAIT_MS, isLeaving };
  }

  #hear(program: Program, { place, start, stop, done, validMs }: WorkerAnswer, sentMs: number): void {
    const { clock } = this.world;
    program.place = place;
    for (const execution of done) program.runs.delete(execution);
    for (const execution of stop) end(program, execution, 'told to end');
    const leftMs = sentMs + validMs - clock.monotonic();
    if (leftMs <= 0) return;
    program.validUntilMs = Math.max(program.validUntilMs, sentMs + validMs);
    clock.after(leftMs, () => {
      if (clock.monotonic() < program.validUntilMs) return;
      for (const [execution, { isTriedAgain }] of program.runs) if (isTriedAgain) end(program, execution, 'unheard');
    });
    for (const task of start) if (!program.begun.has(task.execution)) this.#work(program, task);
  }

  #work(program: Program, task: WorkerTask): void {
    const { clock, invariants, plan, trace } = this.world;
    const { execution, isTriedAgain } = task;
    program.begun.add(execution);
    program.runs.set(execution, { isTriedAgain, end: null });
    trace.add(program.worker, `starts ${execution}`);
    this.world.guard(() =>
      invariants.started({ name: workerNodeId(program.worker), lives: 1 }, task, clock.monotonic()),
    );
    const error = chance(this.random, plan.failedShare) ? 'failed' : null;
    clock.after(between(this.random, 0, randomInteger(this.random, 1, Math.ceil(plan.runMsMax) + 1)), () => {
      end(program, execution, error);
      if (!program.isDead) this.#say(program, true);
    });
  }
}

function jobsAt(server: SimNode): readonly string[] {
  const state = readableState(server);
  if (state === null) return [];
  return WORKED_FOR.filter((name) => {
    const uid = state.get<NameRow>(keys.name(name))?.uid;
    return uid !== undefined && state.get<JobRow>(keys.job(uid))?.job.executor === 'worker';
  });
}

function end({ runs }: Program, execution: string, error: string | null): void {
  const run = runs.get(execution);
  if (run !== undefined) run.end ??= { result: null, error };
}
