/**
 * The most expensive entry of each command type, in the largest state that the limits allow or an equivalent one.
 * `terms` holds a request's enqueue options. `wishes` are notification subscriptions, and a `happening` is an event
 * type.
 */

import { JOBS_PER_ENTRY_MAX, LIST_JOBS_MAX } from '../../src/api/json.ts';
import { JOBS_PER_ENTRY } from '../../src/api/webhooks/delivery-recorder.ts';
import { RESULT_PART_LENGTH } from '../../src/executors/results/result-parts.ts';
import { WRITES_MAX } from '../../src/monitoring/incidents/report-intents.ts';
import { NOTES_MAX } from '../../src/monitoring/problems/attention-watch.ts';
import { TEXT_MAX } from '../../src/monitoring/problems/find-problems.ts';
import { planStep } from '../../src/scheduler/leader/planning/schedule-steps.ts';
import { JOIN_TOKENS_MAX } from '../../src/scheduler/state/model/agent-rows.ts';
import { COMMAND_ITEMS_MAX, type Command, EXPIRIES_MAX, type Target } from '../../src/scheduler/state/model/command.ts';
import type { Intent } from '../../src/scheduler/state/model/intent.ts';
import { RESTORED_RUNS_MAX } from '../../src/scheduler/state/model/job-restore.ts';
import { SCHEDULES_PER_ENTRY } from '../../src/scheduler/state/model/schedule-rows.ts';
import { DEFAULT_CLUSTER_SETTINGS } from '../../src/scheduler/state/model/settings.ts';
import { openingIntent } from '../helpers/incidents.ts';
import { restoredRun, restoreStep } from '../helpers/job-restore.ts';
import { backfillChange, largestBackfill } from './largest-backfill.ts';
import { largestSave } from './largest-checkpoint.ts';
import { fullLedger } from './largest-ledger.ts';
import { largestJobMigration, largestScheduleMigration } from './largest-migration.ts';
import {
  addNodes,
  createPendingRuns,
  createRunHistory,
  generate,
  keyedBacklog,
  largeWorkflow,
  putParentAndChildren,
  runOnAllNodes,
  startRun,
} from './largest-states.ts';
import { Machine, MINUTE_MS, makeJob, NEXT_LEVEL } from './machine.ts';
import { settle } from './workflow-graph.ts';

type Entries = { readonly [Type in Command['type']]: (machine: Machine) => Extract<Command, { readonly type: Type }> };

/** The type makes the compiler require an entry for every new command. */
export const LARGEST: Entries = {
  genesis: ({ nowMs }) => ({ type: 'genesis', nowMs, cluster: 'c', settings: DEFAULT_CLUSTER_SETTINGS }),
  'put-job': (machine) => {
    putParentAndChildren(machine);
    return commandFor(machine, { type: 'put-job', job: makeJob({ name: 'parent', retries: 1 }), runOnCreate: true });
  },
  'put-jobs': (machine) => {
    const jobs = putParentAndChildren(machine).slice(0, JOBS_PER_ENTRY_MAX);
    const requested = jobs.map((job) => ({ job: makeJob({ ...job, retries: 1 }), runOnCreate: true }));
    return commandFor(machine, { type: 'put-jobs', jobs: requested });
  },
  'delete-job': (machine) => {
    putParentAndChildren(machine);
    createRunHistory(machine, { name: 'child-0', schedule: '', parentJob: 'parent' });
    return commandFor(machine, { type: 'delete-job', name: 'child-0' });
  },
  'toggle-job': (machine) => {
    putParentAndChildren(machine);
    return commandFor(machine, { type: 'toggle-job', name: 'parent', disabled: true });
  },
  'run-job': (machine) => {
    addNodes(machine);
    machine.put({ name: 'everywhere' });
    return commandFor(machine, { type: 'run-job', name: 'everywhere' });
  },
  'run-jobs': (machine) => {
    machine.put({ name: 'job' });
    const runs = generate(COMMAND_ITEMS_MAX, (index) => ({
      terms: { key: String(index), keyForMs: MINUTE_MS, concurrencyKey: 'x', delayMs: MINUTE_MS },
    }));
    return commandFor(machine, { type: 'run-jobs', name: 'job', runs, isLast: true });
  },
  gathered: (machine) => {
    machine.put({ name: 'job' });
    const commands = generate(50, (request) => {
      const runs = generate(COMMAND_ITEMS_MAX / 50, (index) => ({
        terms: { key: `${request} ${index}`, keyForMs: MINUTE_MS, concurrencyKey: 'x', delayMs: MINUTE_MS },
      }));
      return commandFor(machine, { type: 'run-jobs', name: 'job', runs, isLast: true, isUnbatched: true });
    });
    return { type: 'gathered', nowMs: machine.nowMs, commands };
  },
  'stop-run': (machine) => {
    const [run] = runOnAllNodes(machine, 1);
    return commandFor(machine, { type: 'stop-run', run: run as string });
  },
  'drain-node': (machine) => {
    const [target] = addNodes(machine, 1);
    const { node } = target as Target;
    return commandFor(machine, { type: 'drain-node', name: node }) as never;
  },
  'set-pause': (machine) => {
    for (const index of Array(100).keys()) {
      const label = ['team', `${index}`] as const;
      machine.submit({ type: 'set-pause', of: { type: 'label', label }, pause: { untilMs: null, reason: 'x' } });
    }
    return commandFor(machine, { type: 'set-pause', of: { type: 'label', label: ['team', '7'] }, pause: null });
  },
  'take-job': (machine) => {
    putParentAndChildren(machine);
    return commandFor(machine, { type: 'take-job', name: 'parent', untilMs: machine.nowMs + MINUTE_MS });
  },
  'unquarantine-job': (machine) => {
    putParentAndChildren(machine);
    return commandFor(machine, { type: 'unquarantine-job', name: 'parent' });
  },
  'set-limit': (machine) => {
    generate(100, (index) => machine.submit({ type: 'set-limit', name: `limit-${index}`, units: 1 }));
    return commandFor(machine, { type: 'set-limit', name: 'limit-7', units: 2 });
  },
  'set-record': (machine) =>
    commandFor(machine, {
      type: 'set-record',
      kind: 'secret',
      name: 'password',
      value: { sealed: 'x'.repeat(10_000) },
    }),
  'change-agents': (machine) => {
    const create = (index: number): Extract<Intent, { type: 'change-agents' }> => {
      const token = { id: String(index).padStart(12, '0'), hash: 'f'.repeat(64), tags: null, expiresMs: 1 };
      return { type: 'change-agents', action: 'create-token', token };
    };
    generate(JOIN_TOKENS_MAX, (index) => machine.submit(create(index)));
    return commandFor(machine, create(JOIN_TOKENS_MAX));
  },
  note: (machine) => {
    const notes = generate(61, () => ({ operation: 'put', about: 'job', isRefused: true }) as const);
    return commandFor(machine, { type: 'note', notes });
  },
  'note-attention': (machine) => {
    const notify = { on: ['attention'], to: ['ops@example.org'] } as const;
    const uids = generate(NOTES_MAX, (index) => machine.put({ name: `job-${index}`, notify }));
    const notes = uids.map((uid) => ({ uid, kind: 'failed-run', text: 'x'.repeat(300) }) as const);
    return commandFor(machine, { type: 'note-attention', notes });
  },
  'report-incidents': (machine) => {
    const names = generate(WRITES_MAX, (index) => String(index).padStart(30, 'x'));
    return commandFor(machine, openingIntent(names, machine.nowMs, names, 'x'.repeat(1_000)));
  },
  'note-problem': (machine) => {
    const text = 'x'.repeat(TEXT_MAX);
    return commandFor(machine, { type: 'note-problem', note: { kind: 'expiry', subject: text, text, advice: text } });
  },
  'note-deliveries': (machine) => {
    const delivery = { reason: 'ignored', count: 1, firstMs: 1, lastMs: 1, message: 'x'.repeat(300) } as const;
    const deliveries = generate(10, (index) => ({ ...delivery, event: `event-${index}` }));
    const jobs = generate(JOBS_PER_ENTRY, (index) => ({ name: `job-${index}`, deliveries }));
    for (const { name } of jobs) machine.put({ name });
    return commandFor(machine, { type: 'note-deliveries', jobs });
  },
  'note-stream': (machine) => commandFor(machine, fullLedger(machine)),
  'restore-runs': (machine) => {
    const runs = generate(RESTORED_RUNS_MAX, (index) => restoredRun({ key: `key-${index}`, line: `line-${index}` }));
    return commandFor(machine, {
      type: 'restore-runs',
      name: 'job',
      ...restoreStep(machine.put({ name: 'job' }), { runs }),
    });
  },
  'settle-ranges': (machine) => {
    machine.submit(fullLedger(machine));
    return commandFor(machine, { type: 'settle-ranges', name: 'job', action: 'run' });
  },
  'stage-payload': (machine) => {
    machine.put({ name: 'job' });
    return commandFor(machine, { type: 'stage-payload', name: 'job', id: 'a', index: 0, data: 'A'.repeat(196_608) });
  },
  'save-checkpoint': (machine) => commandFor(machine, largestSave(machine)),
  'discard-upload': (machine) => {
    machine.put({ name: 'job' });
    for (let index = 0; index < 28; index += 1)
      machine.submit({ type: 'stage-payload', name: 'job', id: 'a', index, data: 'A'.repeat(196_608) });
    return commandFor(machine, { type: 'discard-upload', name: 'job', id: 'a' });
  },
  'note-results': (machine) => {
    const importedResult = {
      successCount: 1,
      errorCount: 1,
      lastSuccessMs: 1,
      lastErrorMs: 1,
      status: 'success',
    } as const;
    const results = putParentAndChildren(machine).map(({ name }) => ({ name: name as string, ...importedResult }));
    return commandFor(machine, { type: 'note-results', results: results.slice(0, LIST_JOBS_MAX) });
  },
  'forget-runs': (machine) => {
    createRunHistory(machine, { name: 'job' });
    return commandFor(machine, { type: 'forget-runs', name: 'job' });
  },
  'settle-failures': (machine) => {
    addNodes(machine, 1);
    machine.put({ name: 'job', keepRuns: 1, keepResultsForMs: 0, keepFailuresForMs: MINUTE_MS });
    const runs = generate(COMMAND_ITEMS_MAX, (index) => {
      const run = startRun(machine, 'job', { key: String(index), keyForMs: MINUTE_MS, concurrencyKey: String(index) });
      machine.finish(`${run}-0-1`, 'failed');
      return run;
    });
    return commandFor(machine, { type: 'settle-failures', name: 'job', action: 'retry', runs });
  },
  'act-on-runs': (machine) => {
    addNodes(machine, 1);
    machine.put({ name: 'job', keepRuns: 1, keepResultsForMs: 0 });
    const runs = generate(COMMAND_ITEMS_MAX, (index) =>
      startRun(machine, 'job', { delayMs: MINUTE_MS, key: String(index), concurrencyKey: String(index) }),
    );
    return commandFor(machine, { type: 'act-on-runs', name: 'job', action: 'cancel', runs, selector: 'all=true' });
  },
  'promote-runs': (machine) => {
    machine.put({ name: 'job' });
    const runs = generate(2 * COMMAND_ITEMS_MAX, (index) => ({
      terms: { delayMs: MINUTE_MS + index, concurrencyKey: String(index) },
    }));
    machine.submit({ type: 'run-jobs', name: 'job', runs, isLast: true });
    return commandFor(machine, { type: 'promote-runs', name: 'job' });
  },
  'put-schedules': (machine) => {
    overdueSchedules(machine);
    return commandFor(machine, schedulesAt('@hourly'));
  },
  'backfill-schedules': (machine) => {
    machine.put({ name: 'job', disabled: true });
    machine.submit(schedulesAt('0 * * * * *'));
    machine.nowMs += MINUTE_MS;
    machine.submit(schedulesAt('@hourly'));
    machine.put({ name: 'job' });
    const rows = [...machine.rows().values()].filter((row) => row.type === 'schedule');
    const slices = rows.flatMap(({ key, fires }) =>
      fires.map((range) => ({ key, range, times: [[range.firstMs, 0] as const], nextMs: null })),
    );
    return commandFor(machine, { type: 'backfill-schedules', name: 'job', slices, next: null });
  },
  'remove-schedule': (machine) => {
    overdueSchedules(machine);
    return commandFor(machine, { type: 'remove-schedule', name: 'job', key: '0' });
  },
  'replan-schedules': (machine) => {
    const uid = overdueSchedules(machine);
    const { state, schedules, nowMs } = machine;
    const rows = [...machine.rows().values()].filter((row) => row.type === 'schedule');
    const steps = rows.map((row) => planStep({ state, schedules, nowMs, queue: machine.job(uid) }, row));
    return { type: 'replan-schedules', nowMs, uid, steps: steps.slice(SCHEDULES_PER_ENTRY / 2) };
  },
  'migrate-jobs': largestJobMigration,
  'migrate-schedules': (machine) => {
    const uid = machine.put({ name: 'job' });
    machine.submit(schedulesAt('@daily'));
    return largestScheduleMigration(machine, uid);
  },
  'purge-queue': (machine) => {
    keyedBacklog(machine);
    return commandFor(machine, { type: 'purge-queue', name: 'job', only: null });
  },
  'cancel-workflow': (machine) => commandFor(machine, { type: 'cancel-workflow', workflow: largeWorkflow(machine) }),
  'retry-workflow': (machine) => {
    const workflow = largeWorkflow(machine);
    machine.submit({ type: 'cancel-workflow', workflow });
    settle(machine);
    return commandFor(machine, { type: 'retry-workflow', workflow });
  },
  'start-backfill': (machine) => commandFor(machine, largestBackfill(machine)),
  'resume-backfill': (machine) => commandFor(machine, backfillChange(machine, 'resume-backfill')),
  'cancel-backfill': (machine) => commandFor(machine, backfillChange(machine, 'cancel-backfill')),
  'mark-step': (machine) => {
    const workflow = largeWorkflow(machine, 'failed');
    return commandFor(machine, { type: 'mark-step', workflow, step: 'parent', as: 'succeeded', reason: '' });
  },
  'continue-purge': (machine) => {
    const uid = keyedBacklog(machine);
    machine.submit({ type: 'purge-queue', name: 'job', only: null });
    return { type: 'continue-purge', nowMs: machine.nowMs, uid };
  },
  restore: (machine) => {
    const notes = generate(60, () => ({ operation: 'put', about: 'job' }));
    // A backup is restored into a cluster that never had jobs, so it has few audit records.
    generate(20, () => machine.submit({ type: 'note', notes }));
    return commandFor(machine, { type: 'restore', backup: 'b', step: 'begin', level: 17, version: '' });
  },
  refuse: (machine) => commandFor(machine, { type: 'run-job', name: 'nobody' }) as never,
  'set-settings': (machine) => commandFor(machine, { type: 'set-settings', settings: { pendingRunsMax: 10 } }),
  fire: (machine) => {
    const targets = addNodes(machine, 100);
    // Each job also replaces one run, which counts towards the entry's limit.
    const uids = generate(COMMAND_ITEMS_MAX / 2, (index) =>
      machine.put({ name: `job-${index}`, schedule: '0 * * * * *', concurrency: 'replace' }),
    );
    const fireAll = (): Command & { readonly type: 'fire' } => {
      machine.nowMs += MINUTE_MS;
      const items = uids.flatMap((uid, index) =>
        machine.due(uid).map((item) => ({ ...item, targets: [targets[index % 100] as Target] })),
      );
      return { type: 'fire', nowMs: machine.nowMs, items };
    };
    machine.apply(fireAll());
    return fireAll();
  },
  assign: (machine) => {
    const runs = createPendingRuns(machine);
    const [target] = addNodes(machine, 1);
    const items = runs.map((run) => ({ run, ordinal: null, targets: [target as Target] }));
    return { type: 'assign', nowMs: machine.nowMs, items };
  },
  'end-delays': (machine) => {
    const ids = generate(COMMAND_ITEMS_MAX, (index) => {
      machine.put({ name: `job-${index}` });
      return startRun(machine, `job-${index}`, { delayMs: MINUTE_MS, key: 'x' });
    });
    machine.nowMs += MINUTE_MS;
    return { type: 'end-delays', nowMs: machine.nowMs, ids };
  },
  expire: (machine) => {
    const waits = createPendingRuns(machine).map((run) => ({ run, ordinal: null }));
    return { type: 'expire', nowMs: machine.nowMs, waits: waits.slice(0, EXPIRIES_MAX), isRestored: true };
  },
  'end-restore': ({ nowMs }) => ({ type: 'end-restore', nowMs }),
  finish: (machine) => {
    const finishes = createRunHistory(machine, { name: 'job', keepRuns: 1_000 });
    machine.put({ name: 'job', keepRuns: 1, keepResultsForMs: 0 });
    return { type: 'finish', nowMs: machine.nowMs, finishes };
  },
  'stage-result': (machine) => {
    const execution = createRunHistory(machine, { name: 'job' })[0]?.execution ?? '';
    return { type: 'stage-result', nowMs: machine.nowMs, execution, index: 0, text: '€'.repeat(RESULT_PART_LENGTH) };
  },
  'open-session': ({ nowMs }) => ({
    ...{ type: 'open-session', nowMs, node: 'n', boot: 1, name: 'n', isServer: false, slots: 1, version: '' },
    ...{ address: '', tags: Object.fromEntries(generate(100, (index) => [`tag-${index}`, 'x'])) },
  }),
  'note-disk': (machine) => {
    const [target] = addNodes(machine, 1);
    return { type: 'note-disk', nowMs: machine.nowMs, ...(target as Target), isDiskFull: true };
  },
  'note-executors': (machine) => {
    const [target] = addNodes(machine, 1);
    return { type: 'note-executors', nowMs: machine.nowMs, ...(target as Target), executors: generate(100, String) };
  },
  'note-stalls': (machine) => {
    const workers = addNodes(machine, COMMAND_ITEMS_MAX).map((target) => ({ ...target, isStalled: true }));
    return { type: 'note-stalls', nowMs: machine.nowMs, workers };
  },
  'close-session': (machine) => {
    const [target] = addNodes(machine, 1);
    return { type: 'close-session', nowMs: machine.nowMs, ...(target as Target), hasLeft: true };
  },
  'forget-nodes': (machine) => {
    const departedNodes = addNodes(machine, 100);
    for (const target of departedNodes)
      machine.apply({ type: 'close-session', nowMs: machine.nowMs, ...target, hasLeft: true });
    return { type: 'forget-nodes', nowMs: machine.nowMs, nodes: departedNodes };
  },
  'raise-level': ({ nowMs }) => ({ type: 'raise-level', nowMs, level: NEXT_LEVEL, version: '' }),
  'note-payload-shortage': ({ nowMs }) => ({ type: 'note-payload-shortage', nowMs, servers: ['s1'] }),
  'note-shortage': ({ nowMs }) => ({ type: 'note-shortage', nowMs, shortage: { isScarce: true, servers: [] } }),
  'note-wishes': ({ nowMs }) => ({ type: 'note-wishes', nowMs, wishes: SUBSCRIPTIONS }),
  'settle-messages': (machine) => {
    machine.apply({ type: 'note-wishes', nowMs: machine.nowMs, wishes: SUBSCRIPTIONS });
    addNodes(machine, 1);
    machine.put({ name: 'job' });
    for (const run of generate(COMMAND_ITEMS_MAX, () => startRun(machine, 'job')))
      machine.finish(`${run}-0-1`, 'failed');
    const notificationKeys = [...machine.rows().keys()]
      .filter((key) => key.startsWith('message/'))
      .slice(0, COMMAND_ITEMS_MAX);
    const undelivered = [{ receiver: 'mail', error: 'x'.repeat(200) }];
    return {
      type: 'settle-messages',
      nowMs: machine.nowMs,
      settled: notificationKeys.map((key) => ({ key, undelivered })),
    };
  },
  'check-times': (machine) => {
    machine.apply({ type: 'note-wishes', nowMs: machine.nowMs, wishes: SUBSCRIPTIONS });
    addNodes(machine, 1);
    machine.put({ name: 'job' });
    const slow = generate(COMMAND_ITEMS_MAX, () => ({ run: startRun(machine, 'job'), limitMs: MINUTE_MS }));
    return { type: 'check-times', nowMs: machine.nowMs, checks: [], slow };
  },
  'renew-zones': ({ nowMs }) => ({ type: 'renew-zones', nowMs, jobs: [], version: '2027a' }),
  purge: (machine) => {
    runOnAllNodes(machine, 3);
    const uid = machine.uid('everywhere') as string;
    machine.submit({ type: 'delete-job', name: 'everywhere' });
    return { type: 'purge', nowMs: machine.nowMs, uid };
  },
};

/** The other large `end-delays` entry: each timer ends a backoff of a different job. */
export function largestEndOfBackoffs(machine: Machine): Command {
  addNodes(machine, 1);
  const ids = generate(COMMAND_ITEMS_MAX, (index) => {
    machine.put({ name: `job-${index}`, retries: 1 });
    const run = startRun(machine, `job-${index}`);
    machine.finish(`${run}-0-1`, 'failed');
    return `${run}.0`;
  });
  machine.nowMs += MINUTE_MS;
  return { type: 'end-delays', nowMs: machine.nowMs, ids };
}

const SUBSCRIPTIONS = generate(100, () => ({
  happenings: ['failed', 'missed', 'slow', 'started'] as const,
  labels: {},
  readers: 'programs' as const,
}));

export function largeMachine(): Machine {
  const machine = new Machine();
  return machine;
}

function overdueSchedules(machine: Machine): string {
  const uid = machine.put({ name: 'job' });
  machine.submit(schedulesAt('0 * * * * *'));
  machine.nowMs += MINUTE_MS;
  return uid;
}

function schedulesAt(schedule: string): Extract<Intent, { type: 'put-schedules' }> {
  const keys = generate(SCHEDULES_PER_ENTRY, String);
  const schedules = keys.map((key) => ({ key, timing: { schedule }, terms: { concurrencyKey: key } }));
  return { type: 'put-schedules', name: 'job', schedules };
}

function commandFor<Wanted extends Intent>(
  machine: Machine,
  intent: Wanted,
): Extract<Command, { readonly type: Wanted['type'] }> {
  const prepared = machine.completed(intent);
  if (prepared.type !== 'command') throw new Error(JSON.stringify(prepared));
  return prepared.command as Extract<Command, { readonly type: Wanted['type'] }>;
}
