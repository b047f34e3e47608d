/** Bugs that break a headline promise, as changes to the compiled code. See `README.md`. */
import type { SourceChange } from '../helpers/mutant-build.ts';

export interface NamedTest {
  /** Relative to `test/`, without `.test.ts`. */
  readonly file: string;
  /** The start of a top-level test's title. */
  readonly title: string;
}

export interface Bug {
  readonly name: string;
  /** A directed test that CI runs, and that must fail with this bug. */
  readonly test: NamedTest;
  readonly changes: readonly SourceChange[];
}

const QUORUM_TEST = durabilityTest('a write is acknowledged only after a quorum has synced it');
const VOTE_TEST = durabilityTest('a vote is synced before it is sent');
const TRUNCATION_TEST = durabilityTest('the log is truncated only as far as the state is synced');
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
    test: {
      file: 'api/selection/cancelled-phases',
      title: 'a bulk cancellation ends a run in each active phase, and none of them starts later',
    },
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
    test: {
      file: 'client/gatherer-order',
      title: 'runs are accepted in call order, whichever request is refused for backpressure',
    },
    changes: [{ file: 'client/gatherer.js', from: 'unsent.unshift(...again)', to: 'unsent.push(...again)' }],
  },
  {
    name: 'jetstream-ack-before-commit',
    test: {
      file: 'streams/stream-feed',
      title: 'the payload of a large stream message that cannot start its run yet',
    },
    changes: [
      {
        file: 'streams/stream-feed.js',
        from: "await this.#run(waiting, 'cursor');",
        to: 'for (const message of waiting) message.acknowledge(); $&',
      },
    ],
  },
  {
    name: 'late-schedule-time-dropped',
    test: {
      file: 'scheduler/state/schedules/late-times',
      title: 'however late a scheduled time is handled, `ran` means that its run exists',
    },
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
    test: QUORUM_TEST,
    changes: [UNSYNCED_LOG, UNSYNCED_STATE],
  },
  {
    name: 'restore-skips-schedules',
    test: {
      file: 'scheduler/state/schedules/restored-misses',
      title: 'a restore keeps the missed times of queue schedules',
    },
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
    test: {
      file: 'dispatcher/batched-results',
      title: 'attempts that finish in one log entry each keep their own result',
    },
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
    test: {
      file: 'api/selection/agreement',
      title: 'for any selector and token, the lists, the count, the preview and',
    },
    changes: [
      {
        file: 'api/access/scoped-runs.js',
        from: 'selection.scan({ ...query, ...own })',
        to: 'selection.scan(query)',
      },
    ],
  },
  {
    name: 'selector-ignores-key',
    test: {
      file: 'api/selection/agreement',
      title: 'for any selector and token, the lists, the count, the preview and',
    },
    changes: [
      {
        file: 'api/runs/run-fields.js',
        from: 'selector[field] === undefined',
        to: "field === 'key' || !selector[field]",
      },
    ],
  },
  {
    name: 'stream-read-during-restore',
    test: { file: 'streams/restoring-streams', title: 'no stream is read until a restore has ended' },
    changes: [{ file: 'streams/nats-streams.js', from: 'isRestoring = index < 0', to: 'isRestoring = false' }],
  },
];

/** Only a power loss would expose these, so they do not count for the chaos run. */
const DURABILITY_BUGS: readonly Bug[] = [
  { name: 'log-not-synced', test: QUORUM_TEST, changes: [UNSYNCED_LOG] },
  { name: 'state-not-synced', test: TRUNCATION_TEST, changes: [UNSYNCED_STATE] },
  {
    name: 'reply-before-sync',
    test: QUORUM_TEST,
    changes: [
      {
        file: 'raft/log/log-store.js',
        from: 'this.#journal.write(batch, (error) => this.#finish(write, error))',
        to: 'this.#journal.write(batch, () => {}), setImmediate(() => this.#finish(write, null))',
      },
    ],
  },
  {
    name: 'vote-before-sync',
    test: VOTE_TEST,
    changes: [{ file: 'raft/core/election.js', from: 'state.sendAfterAppend(reply)', to: 'state.send(reply)' }],
  },
  {
    name: 'truncation-before-sync',
    test: TRUNCATION_TEST,
    changes: [
      {
        file: 'scheduler/storage/flusher.js',
        from: 'state.beginFlush((error) => onFlushed(index, error, changes))',
        to: 'state.beginFlush(() => {}); onFlushed(index, null, changes)',
      },
    ],
  },
  {
    name: 'follower-ack-before-sync',
    test: durabilityTest('a follower acknowledges only entries that it has synced'),
    changes: [{ file: 'raft/core/follower.js', from: 'state.sendAfterAppend(', to: 'state.send(' }],
  },
  {
    name: 'leader-before-sync',
    test: durabilityTest('a candidate leads only after it has synced its term and its own vote'),
    changes: [{ file: 'raft/core/election.js', from: ' || state.votes.get(state.id) !== true', to: '' }],
  },
  {
    name: 'ballot-not-synced',
    test: VOTE_TEST,
    changes: [{ file: 'store/system-disk.js', from: 'await file.sync();', to: '' }],
  },
  {
    name: 'segment-directory-not-synced',
    test: durabilityTest('a write to a new log segment is acknowledged only after the directory is synced'),
    changes: [{ file: 'store/system-journal.js', from: 'await syncDirectory(this.label);', to: '' }],
  },
  {
    name: 'segment-deleted-before-sync',
    test: durabilityTest('a log segment is deleted only after the record that replaces it is synced'),
    changes: [
      { file: 'store/system-journal.js', from: 'await dropped.unlink();', to: '' },
      {
        file: 'store/system-journal.js',
        from: 'await target.append(bytes, fillTo);',
        to: 'await dropped?.unlink(); $&',
      },
    ],
  },
];

export const ALL_BUGS: readonly Bug[] = [...BUGS, ...DURABILITY_BUGS];

function durabilityTest(title: string): NamedTest {
  return { file: 'integration/durability', title };
}
