/**
 * The rules of `docs/reference/joins.md`, for jobs whose parents must succeed. It imports nothing from
 * the product, and has no clock. Documented behaviour forces the exceptions marked below.
 */

export interface Graph {
  /** Each job's parents. Parents come before their children. */
  readonly parents: Readonly<Record<string, readonly string[]>>;
  readonly match: 'newest' | 'date';
  readonly needsApproval?: string;
  readonly forbidsOverlap?: string;
  /** Replaces `parents` at the event `edit`. It may add jobs, and parents of joins. */
  readonly edited?: Graph['parents'];
}

export interface Run {
  readonly job: string;
  readonly flow: string;
  readonly parents: readonly string[];
  state: string;
  /** How many runs of its job had ended before it. */
  rank?: number;
  /** How many had ended when it was created. */
  readonly since: number;
  isSettled?: boolean;
}

interface Step {
  /** As in the API, but `waiting` is split into `undecided`, `pairing` and `approval`. */
  state: string;
  run?: string | undefined;
  parents?: readonly string[] | undefined;
  continuedIn?: string;
  completedIn?: string;
  isSeen?: boolean;
  isOwed?: boolean;
}

/** A workflow run. */
export interface Flow {
  readonly id: string;
  readonly day: number;
  readonly kind: 'scheduled' | 'manual' | 'backfill';
  /** The workflow runs in which its root job had started or ended when its own root's run was created. */
  follows: readonly string[];
  /** The runs upstream of its root job in the other workflow runs at that time. */
  upstream?: readonly string[];
  /** The newest workflow run at that time. */
  newest?: string;
  readonly steps: Record<string, Step>;
  isRetried?: boolean;
  isCancelled?: boolean;
}

/** The runs that wait for a partner, and the blocked cycle that they may complete. */
interface Pool {
  runs: string[];
  blocked?: Blocked | undefined;
}

interface Blocked {
  readonly cycle: string;
  /** The parents that the cycle reaches. */
  readonly jobs: readonly string[];
  readonly flows: readonly string[];
  readonly overtakenBy?: string;
}

export interface World {
  day: number;
  paused: string;
  isEdited?: boolean;
  /** Oldest first. */
  readonly flows: Flow[];
  readonly runs: Record<string, Run>;
  readonly pools: Record<string, Pool>;
}

const WAITING = ['undecided', 'pairing', 'approval'];
const UNSUCCESSFUL = ['failed', 'cancelled', 'upstream-failed'];
export const isOpen = ({ state }: Step): boolean => state === 'active' || WAITING.includes(state);
export const isUndone = ({ state, isOwed = false }: Step): boolean =>
  state === 'skipped' ? isOwed : ['paused', 'overlap', ...UNSUCCESSFUL].includes(state);

export const editedGraph = (graph: Graph): Graph => ({ ...graph, parents: graph.edited ?? graph.parents });

export class Model {
  graph: Graph;
  readonly world: World;
  /** The workflow runs in which the current event has superseded a step. */
  readonly #superseded = new Set<Flow>();

  constructor(graph: Graph, world: World = { day: 0, paused: '', flows: [], runs: {}, pools: {} }) {
    this.graph = world.isEdited ? editedGraph(graph) : graph;
    this.world = world;
  }

  flow(id: string): Flow {
    return this.world.flows.find((flow) => flow.id === id) as Flow;
  }

  withDescendants(jobs: readonly string[]): string[] {
    const found = new Set(jobs);
    for (const [job, parents] of Object.entries(this.graph.parents))
      if (parents.some((one) => found.has(one))) found.add(job);
    return [...found];
  }

  begin(id: string, root: string, kind: Flow['kind'], day: number): void {
    const steps = Object.fromEntries(this.withDescendants([root]).map((job) => [job, { state: 'undecided' }]));
    this.world.flows.push({ id, day, kind, steps, follows: [] });
    this.launch(this.flow(id), root, []);
  }

  /** A new job becomes a step only where one of its parents has yet to end. */
  edit(): void {
    this.world.isEdited = true;
    this.graph = editedGraph(this.graph);
    for (const { steps } of this.world.flows) {
      const open = Object.entries(steps).flatMap(([job, step]) => (isOpen(step) ? job : []));
      for (const job of this.withDescendants(open)) steps[job] ??= { state: 'undecided' };
    }
  }

  launch(flow: Flow, job: string, parents: readonly string[]): void {
    const begun = this.world.flows.filter(
      ({ steps }) => ![...WAITING, 'continued'].includes(steps[job]?.state ?? 'undecided'),
    );
    if (flow.kind === 'manual' && parents.length === 0) {
      flow.follows = begun.map(({ id }) => id);
      flow.upstream = Object.entries(this.world.runs)
        .filter(([, run]) => !flow.follows.includes(run.flow) && this.withDescendants([run.job]).includes(job))
        .map(([id]) => id)
        .sort();
    }
    if (parents.length === 0) flow.newest = (this.world.flows.at(-1) as Flow).id;
    const earlier = Object.values(this.world.runs).filter((run) => run.job === job && run.flow === flow.id);
    for (const run of earlier) run.isSettled = true;
    const run = `${job}@${flow.id}${"'".repeat(earlier.length)}`;
    this.world.runs[run] = {
      job,
      flow: flow.id,
      parents: parents.toSorted(),
      state: 'active',
      since: this.#ended(job),
    };
    flow.steps[job] = { state: 'active', run, parents };
  }

  /** Ends a step through its run, a rejection or a mark. */
  end(flow: Flow, job: string, state: string): void {
    const step = Object.assign(flow.steps[job] as Step, { state });
    if (step.run) Object.assign(this.#run(step.run), { state, rank: this.#ended(job) });
  }

  /** Rule 4, for the parents that have just ended. */
  #overtakeOlder(flow: Flow, join: string): void {
    for (const job of this.#parents(join)) {
      const step = flow.steps[job];
      if (!step || isOpen(step) || step.isSeen || step.state === 'continued') continue;
      step.isSeen = true;
      const [cycle, pool] = [this.#cycleOf(flow, join), this.#pool(flow, join)];
      if (!cycle || !this.#isWhole(cycle, join) || !pool.blocked || !this.#isNewer(cycle.id, pool.blocked.cycle))
        continue;
      const isUnderWay = this.#parents(join).some((name) => isOpen(this.#home(cycle, name).steps[name] as Step));
      const isReplacing = this.#offered(pool).some((run) => this.#run(run).job === job);
      if (step.state === 'succeeded' ? isReplacing : step.state === 'failed' || isUnderWay)
        pool.blocked = { overtakenBy: cycle.id, ...pool.blocked };
    }
  }

  /** For a retry or a mark. The steps keep their parent runs (rule 1). */
  reset(flow: Flow, jobs: readonly string[]): void {
    for (const job of this.withDescendants(jobs)) {
      for (const pool of this.#pools(job)) if (pool.blocked?.flows.includes(flow.id)) this.#close(pool);
      this.#leave(flow, job);
      flow.steps[job] = { state: 'undecided', parents: flow.steps[job]?.parents, run: flow.steps[job]?.run };
    }
    Object.assign(flow, { isRetried: true, isCancelled: false });
  }

  cancel(flow: Flow): void {
    flow.isCancelled = true;
    for (const [job, step] of Object.entries(flow.steps).filter(([, one]) => isOpen(one))) {
      const isJoining = step.state !== 'active' && step.state !== 'approval' && this.#parents(job).length > 1;
      this.#leave(flow, job);
      if (step.state === 'active') this.end(flow, job, 'cancelled');
      Object.assign(step, { state: 'cancelled', isOwed: false });
      if (isJoining) this.#joinCycle(flow, job);
    }
  }

  /**
   * Decides each step whose parents in its own workflow run have ended. A superseded step ends before the step that
   * replaces it, so its descendants are decided first.
   */
  settle(): void {
    for (const [job, names] of Object.entries(this.graph.parents))
      for (const flow of new Set([...this.#superseded, ...this.world.flows])) {
        const [step, reached] = [flow.steps[job], names.flatMap((name) => flow.steps[name] ?? [])];
        if (names.length > 1) this.#overtakeOlder(flow, job);
        if (step?.state === 'undecided' && !reached.some(isOpen)) this.#decide(flow, job, step, reached);
      }
  }

  /** A failure is owed until it is retried or marked, or the same roots and times succeed after its creation. */
  owed(): string[] {
    const rootsOf = ({ job, flow, parents }: Run): string[] =>
      parents.length > 0
        ? parents.flatMap((id) => rootsOf(this.#run(id)))
        : [this.flow(flow).kind === 'manual' ? flow : `${job}${this.flow(flow).day}`];
    const workOf = (run: Run): string => `${run.job} ${[...new Set(rootsOf(run))].sort()}`;
    const runs = Object.entries(this.world.runs);
    // Exception: a scheduled step of a single root records nothing when it succeeds at once.
    const successes = runs.filter(([id, run]) => {
      const isPlain = this.flow(run.flow).kind === 'scheduled' && !id.endsWith("'") && run.parents.length > 0;
      return run.state === 'succeeded' && !(isPlain && new Set(rootsOf(run)).size === 1);
    });
    const isRepaired = (run: Run): boolean =>
      successes.some(([, other]) => workOf(other) === workOf(run) && (other.rank ?? 0) >= run.since);
    return runs.filter(([, run]) => run.state === 'failed' && !run.isSettled && !isRepaired(run)).map(([id]) => id);
  }

  #decide(flow: Flow, job: string, step: Step, reached: readonly Step[]): void {
    if (reached.length === 0) return this.launch(flow, job, []);
    const here = reached.filter(({ state }) => state !== 'continued');
    if (here.length === 0) {
      Object.assign(step, { state: 'continued', continuedIn: reached[0]?.continuedIn });
      if (reached.length === this.#parents(job).length) return;
      // Rule 3: like any step outside a cycle, it supersedes the manual runs from before the blocked cycle.
      const pool = this.#open(flow, job, true);
      return this.#fill(pool, job, this.#current(pool));
    }
    const own = here.flatMap(({ state, run }) => (state === 'succeeded' ? [run as string] : []));
    const kept = step.parents?.filter((run) => !here.includes(flow.steps[this.#run(run).job] as Step)) ?? [];
    if (own.length + kept.length === this.#parents(job).length) return this.#startCycle(flow, job, [...own, ...kept]);
    if (own.length === here.length) step.state = 'pairing';
    else step.state = here.some(({ state }) => UNSUCCESSFUL.includes(state)) ? 'upstream-failed' : 'skipped';
    if (this.#parents(job).length === 1) return;
    step.isOwed = this.#owes(flow, job);
    const cycle = this.#cycleOf(flow, job);
    if (cycle && (this.#isWhole(cycle, job) || step.state !== 'pairing')) this.#joinCycle(flow, job);
    else this.#pair(flow, job, own, here);
  }

  /** Rule 5, for a join that waits for other workflow runs or is skipped. */
  #owes({ steps }: Flow, job: string): boolean {
    const { state } = steps[job] as Step;
    const states = this.#parents(job).flatMap((name) => steps[name]?.state ?? []);
    if (job === this.world.paused || state === 'upstream-failed') return false;
    if (states.includes('overlap')) return states.length > 1 && !states.includes('paused');
    if (states.some((one) => one !== 'succeeded')) return false;
    const expected = this.withDescendants(Object.keys(steps));
    return states.length > 1 && this.#parents(job).some((name) => expected.includes(name) && !(name in steps));
  }

  /** Exception: manual runs of all parents are paired like independent roots. */
  #pair(flow: Flow, job: string, own: readonly string[], here: readonly Step[]): void {
    const pool = this.#open(flow, job, true);
    // Rule 4: the next cycle brings its own runs, even if it needs an independent parent too.
    if (own.length > 0 && pool.blocked?.flows.some((id) => this.#root(id) === this.#root(flow.id))) this.#close(pool);
    const others = this.#unmixed(flow, own, this.#current(pool));
    if (others.length > 0 && !own.every((run) => this.#mayStandIn(run, pool))) return this.#supersede(flow, job);
    // Exception: outside a cycle, only a failure withdraws an earlier success.
    const replaced = here.flatMap(({ state, run = '' }) =>
      ['succeeded', 'failed'].includes(state) ? this.#run(run).job : [],
    );
    this.#fill(pool, job, [...others.filter((other) => !replaced.includes(this.#run(other).job)), ...own]);
  }

  /** Rule 1: a workflow run's `own` runs never meet those of its root's other workflow runs. */
  #unmixed({ id }: Flow, own: readonly string[], runs: readonly string[]): string[] {
    const isRival = (other: string): boolean => other !== id && this.#root(other) === this.#root(id);
    return runs.filter((run) => own.length === 0 || !isRival(this.#run(run).flow));
  }

  #supersede(flow: Flow, job: string): void {
    this.#superseded.add(flow);
    flow.steps[job] = { ...flow.steps[job], state: 'skipped', isOwed: this.#owes(flow, job) };
  }

  #joinCycle(flow: Flow, job: string): void {
    const cycle = this.#cycleOf(flow, job);
    if (cycle === undefined) return;
    const jobs = this.#parents(job).filter((name) => name in cycle.steps);
    const homes = jobs.map((name) => this.#home(cycle, name));
    if (homes.some(({ steps }) => steps[job]?.state === 'undecided')) return;
    const steps = jobs.flatMap((name, at) => (homes[at]?.isCancelled ? [] : (homes[at]?.steps[name] ?? [])));
    const runs = steps.flatMap(({ state, run }) => (state === 'succeeded' ? [run as string] : []));
    if (runs.length === homes.length) return this.#startCycle(flow, job, runs);
    // Rules 2 and 3. A cycle in which no parent has a result displaces no other.
    const pool = this.#open(runs[0] ? this.flow(this.#run(runs[0]).flow) : flow, job);
    const rivals = pool.runs.map(this.#run).filter((run) => jobs.includes(run.job));
    const [isOtherComplete, hasOffers] = [rivals.length === jobs.length, this.#offered(pool).length > 0];
    if (isOtherComplete && rivals.every((run) => this.#isNewer(run.flow, cycle.id))) return;
    const isEmpty =
      runs.length === 0 && !steps.some(({ state }) => state === 'failed') && pool.blocked?.cycle !== cycle.id;
    if (isEmpty && (hasOffers || isOtherComplete || !Object.values(flow.steps).some(isUndone))) return;
    const isRedundant = isEmpty && jobs.every((name) => pool.blocked?.jobs.includes(name));
    if (pool.blocked && this.#isNewer(pool.blocked.cycle, cycle.id) && (hasOffers || isRedundant)) return;
    this.#close(pool);
    pool.blocked = { cycle: cycle.id, jobs, flows: homes.map(({ id }) => id) };
    if (isEmpty) return;
    const others = this.#unmixed(flow, runs, pool.runs);
    const manual = flow.isCancelled && runs.length > 0 ? [] : others.filter((run) => this.#mayStandIn(run, pool));
    // Exception: of two successes of a parent the newer counts, even if it is a manual run.
    const all = [...runs, ...manual].map((id) => ({ id, rank: 0, ...this.#run(id) }));
    this.#fill(
      pool,
      job,
      all.filter((run) => !all.some((other) => other.job === run.job && other.rank > run.rank)).map(({ id }) => id),
    );
  }

  /** Rule 1. Waiting manual runs are superseded, unless this is a retry or they follow a newer cycle. */
  #startCycle(flow: Flow, job: string, runs: readonly string[]): void {
    const [pool, cycle = flow] = [this.#open(flow, job), this.#cycleOf(flow, job)];
    if (!flow.isRetried && !(pool.blocked && this.#isNewer(pool.blocked.cycle, cycle.id))) {
      this.#close(pool);
      this.#fill(pool, job, []);
    }
    this.#start(
      flow,
      job,
      runs,
      runs.map((run) => this.#run(run).flow),
    );
  }

  #fill(pool: Pool, job: string, runs: string[]): void {
    const { flows = [], jobs = [] } = pool.blocked ?? {};
    const isWaiting = (id: string) => !flows.includes(id) && this.flow(id).steps[job]?.state === 'pairing';
    const waiting = (ids: string[]) => ids.map((id) => this.#run(id).flow).filter(isWaiting);
    for (const id of waiting(pool.runs)) if (!waiting(runs).includes(id)) this.#supersede(this.flow(id), job);
    pool.runs = runs;
    if (runs.length < this.#parents(job).length) return;
    const owner = this.flow(waiting(runs).at(-1) as string);
    Object.assign(pool, { runs: [], blocked: undefined });
    for (const step of flows.map((id) => this.flow(id).steps[job] as Step))
      if (isUndone(step) || step.state === 'skipped')
        Object.assign(step, {
          completedIn: owner.id,
          parents: runs.filter((run) => flows.includes(this.#run(run).flow) || !jobs.includes(this.#run(run).job)),
        });
    this.#start(owner, job, runs, [...waiting(runs), ...flows]);
  }

  #start(flow: Flow, job: string, parents: readonly string[], partners: readonly string[]): void {
    for (const { steps } of partners.map((id) => this.flow(id)))
      if (steps[job]?.state === 'pairing') steps[job] = { state: 'continued', continuedIn: flow.id, parents };
    const isBusy =
      job === this.graph.forbidsOverlap && this.world.flows.some(({ steps }) => steps[job]?.state === 'active');
    if (job === this.world.paused) flow.steps[job] = { state: 'paused', parents };
    else if (isBusy) flow.steps[job] = { state: 'overlap', parents, isOwed: parents.length > 1 };
    else if (job === this.graph.needsApproval) flow.steps[job] = { state: 'approval', parents };
    else this.launch(flow, job, parents);
  }

  #mayStandIn(run: string, { blocked }: Pool): boolean {
    const { job: parent, flow: home } = this.#run(run);
    const { follows, upstream = [], newest = '', steps: own } = this.flow(home);
    if (!blocked?.jobs.includes(parent)) return true;
    // Rule 5: the runs of the root's newer workflow runs stay valid, such as those that wait for an added parent.
    if (this.#root(home) === this.#root(blocked.cycle) && this.#isNewer(home, blocked.cycle)) return true;
    if (this.flow(blocked.cycle).steps[parent]?.state === 'overlap') return !this.#isNewer(blocked.cycle, newest);
    const bypasses = ({ steps }: Pick<Flow, 'steps'>, job: string): boolean =>
      steps[job]?.state === 'upstream-failed' &&
      this.#parents(job).every((name) => {
        const { state = 'succeeded', run: cause = '' } = steps[name] ?? {};
        return state === 'succeeded' || upstream.includes(cause) || bypasses({ steps }, name);
      });
    return blocked.flows.some((id) => follows.includes(id) || bypasses(this.flow(id), Object.keys(own)[0] ?? ''));
  }

  #cycleOf(flow: Flow, job: string): Flow | undefined {
    const names = this.#parents(job);
    const whole = [flow, ...this.world.flows].find(
      (one) => this.#isWhole(one, job) && names.some((name) => this.#home(one, name) === flow),
    );
    return whole ?? (names.filter((name) => name in flow.steps).length > 1 ? flow : undefined);
  }

  #home(flow: Flow, job: string): Flow {
    const next = flow.steps[job]?.continuedIn;
    return next === undefined ? flow : this.#home(this.flow(next), job);
  }

  /** Rule 4: only a manual run from before the newer cycle still meets an overtaken one. */
  #open(flow: Flow, job: string, isOutsideCycle = false): Pool {
    const pool = this.#pool(flow, job);
    const newer = pool.blocked?.overtakenBy;
    if (newer !== undefined && !(isOutsideCycle && this.#isNewer(newer, flow.newest ?? flow.id))) this.#close(pool);
    return pool;
  }

  /** A backfill or retry of an earlier date counts only for that date. */
  #pool({ day, kind, isRetried }: Flow, job: string): Pool {
    const isDated = this.graph.match === 'date' || (day < this.world.day && (kind === 'backfill' || isRetried));
    const key = `${job} ${isDated ? day : 'newest'}`;
    this.world.pools[key] ??= { runs: [] };
    return this.world.pools[key];
  }

  #leave({ id, steps }: Flow, job: string): void {
    if (steps[job]?.state !== 'pairing') return;
    for (const pool of this.#pools(job)) pool.runs = pool.runs.filter((run) => this.#run(run).flow !== id);
  }

  #close(pool: Pool): void {
    Object.assign(pool, { runs: pool.runs.filter((run) => !this.#offered(pool).includes(run)), blocked: undefined });
  }

  #offered = ({ runs, blocked }: Pool): string[] => runs.filter((run) => blocked?.flows.includes(this.#run(run).flow));
  #current = (pool: Pool): string[] =>
    pool.runs.filter((run) => this.#offered(pool).includes(run) || this.#mayStandIn(run, pool));
  #pools = (job: string): Pool[] =>
    Object.entries(this.world.pools).flatMap(([key, pool]) => (key.startsWith(`${job} `) ? pool : []));
  #isNewer = (one: string, other: string): boolean =>
    this.world.flows.indexOf(this.flow(one)) > this.world.flows.indexOf(this.flow(other));
  #ended = (job: string): number =>
    Object.values(this.world.runs).filter((run) => run.job === job && run.rank !== undefined).length;
  #parents = (job: string): readonly string[] => this.graph.parents[job] ?? [];
  #isWhole = ({ steps }: Flow, job: string): boolean => this.#parents(job).every((name) => name in steps);
  #root = (id: string): string | undefined => Object.keys(this.flow(id).steps)[0];
  #run = (id: string): Run => this.world.runs[id] as Run;
}
