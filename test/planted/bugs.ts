/** Bugs that break a headline promise, as changes to the compiled code. See `README.md`. */
import type { SourceChange } from '../helpers/mutant-build.ts';

export interface Bug {
  readonly name: string;
  readonly changes: readonly SourceChange[];
}

const UNSYNCED_LOG: SourceChange = { file: 'store/system-segment.js', from: ' | constants.O_DSYNC', to: '' };
const UNSYNCED_STATE: SourceChange = {
  file: 'store/level-storage.js',
  from: 'SYNCED = { sync: true }',
  to: 'SYNCED = { sync: false }',
};

/** The chaos run must catch most of these too. */
export const BUGS: readonly Bug[] = [
  {
    name: 'bulk-cancel-skips-delayed',
    changes: [
      {
        file: 'scheduler/state/runs/act-on-runs.js',
        from: '!cancelIfPurged(applying, run)',
        to: "run.phase !== 'delayed' && $&",
      },
    ],
  },
  {
    name: 'client-requeues-at-back',
    changes: [{ file: 'client/gatherer.js', from: 'unsent.unshift(...again)', to: 'unsent.push(...again)' }],
  },
  {
    name: 'jetstream-ack-before-commit',
    changes: [
      {
        file: 'api/streams/stream-feed.js',
        from: "await this.#run(waiting, 'cursor');",
        to: 'for (const message of waiting) message.acknowledge(); $&',
      },
    ],
  },
  {
    name: 'late-schedule-time-dropped',
    changes: [
      {
        file: 'scheduler/state/schedules/fire-schedules.js',
        from: 'const outcome = enqueueTime(',
        to: "if (applying.loggedMs - firstMs > 1000) return fire({ outcome: 'ran', reason: '' }); $&",
      },
    ],
  },
  {
    name: 'no-fsync',
    changes: [UNSYNCED_LOG, UNSYNCED_STATE],
  },
  {
    name: 'restore-skips-schedules',
    changes: [
      {
        file: 'scheduler/state/cluster/restore.js',
        from: 'if (COPIED_TYPES.has(row.type))',
        to: "if (COPIED_TYPES.has(row.type) && row.type !== 'schedule')",
      },
    ],
  },
  {
    name: 'result-of-neighbour',
    changes: [
      {
        file: 'dispatcher/batches.js',
        from: 'propose(finishes);',
        to: 'propose(finishes.map((one) => (one.result && finishes[0].result ? { ...one, result: finishes[0].result } : one)));',
      },
    ],
  },
  {
    name: 'search-ignores-token-scope',
    changes: [
      {
        file: 'api/access/scoped-backend.js',
        from: 'selection.scan({ ...query, ...own })',
        to: 'selection.scan(query)',
      },
    ],
  },
  {
    name: 'selector-ignores-key',
    changes: [{ file: 'api/selection/run-fields.js', from: 'matchesKey(key, row.key)', to: 'true' }],
  },
  {
    name: 'stream-read-during-restore',
    changes: [{ file: 'api/streams/nats-streams.js', from: 'isRestoring = index < 0', to: 'isRestoring = false' }],
  },
];
