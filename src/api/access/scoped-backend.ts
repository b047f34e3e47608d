/**
 * Wraps the backend for a token that is restricted to some jobs (its scope). Lists contain only those jobs, and access
 * to other jobs is denied. Handlers use the wrapper like the full backend, so no handler can forget a check.
 *
 * Every read is listed by name, so a new one does not compile until it is scoped. Never spread or pass on a whole
 * resource of the unscoped backend.
 */
import type { CodedError } from '../../base/errors.ts';
import type { TokenLimits } from '../../scheduler/state/model/record-rows.ts';
import type { Backend } from '../backend.ts';
import { coversSecret } from './scope.ts';
import { scopeGuard } from './scope-guard.ts';
import { listenInScope } from './scoped-changes.ts';
import { scopedCluster, scopedNotifications } from './scoped-cluster.ts';
import { scopedAttention, scopedAudit, scopedJobs } from './scoped-jobs.ts';
import { scopedBackfills, scopedExecutions, scopedRuns, scopedSelection } from './scoped-runs.ts';
import { scopedSubmit } from './scoped-submit.ts';
import { scopedWorkflows } from './scoped-workflows.ts';

export function scopedBackend(
  unscoped: Backend,
  limits: TokenLimits,
  refuse: (what: string, why?: string) => CodedError,
): Backend {
  const guard = scopeGuard(unscoped, limits, refuse);
  const { own, scopedRead } = guard;
  const backend: Backend = {
    jobs: scopedJobs(guard),
    runs: scopedRuns(guard),
    executions: scopedExecutions(guard),
    fires: {
      ended: (range) => unscoped.fires.ended({ ...range, ...own }),
      starts: (range, nowMs) => unscoped.fires.starts({ ...range, ...own }, nowMs),
      upcoming: (filter) => unscoped.fires.upcoming({ ...filter, ...own }),
      list: scopedRead(unscoped.fires.list),
      missed: scopedRead(unscoped.fires.missed),
      at: scopedRead(unscoped.fires.at),
    },
    failures: { kept: scopedRead(unscoped.failures.kept), retrying: scopedRead(unscoped.failures.retrying) },
    queues: {
      list: (filter) => unscoped.queues.list({ ...filter, ...own }),
      get: scopedRead(unscoped.queues.get),
    },
    queueSchedules: { of: scopedRead(unscoped.queueSchedules.of) },
    selection: scopedSelection(guard),
    statistics: {
      ofJob: scopedRead(unscoped.statistics.ofJob),
      rank: (filter) => unscoped.statistics.rank({ ...filter, ...own }),
      dropped: (filter) => unscoped.statistics.dropped({ ...filter, ...own }),
    },
    audit: scopedAudit(guard),
    notifications: scopedNotifications(guard),
    tokens: { list: async () => [], recordsIndex: () => 0 },
    secrets: {
      list: async () => (await unscoped.secrets.list()).filter(({ name }) => coversSecret(limits, name)),
      users: () => unscoped.secrets.users(own),
      // Do not reveal whether out-of-scope secrets exist.
      has: (name) => !coversSecret(limits, name) || unscoped.secrets.has(name),
    },
    calendars: { list: unscoped.calendars.list },
    cluster: scopedCluster(guard),
    workflows: scopedWorkflows(guard),
    attention: scopedAttention(guard),
    backfills: scopedBackfills(guard),
    agents: { identities: async () => [], joinTokens: async () => [], joinTokenOf: async () => undefined },
    listen: (listener) => listenInScope(guard, listener),
    submit: (submission, waitMs) => scopedSubmit(guard, backend)(submission, waitMs),
    async membership(request) {
      if (request.type !== 'status') throw refuse('the servers');
      return unscoped.membership(request);
    },
    backup: async () => {
      throw refuse('the whole cluster');
    },
    // These reveal nothing about jobs.
    isLeading: () => unscoped.isLeading(),
    waitingCap: (request) => unscoped.waitingCap(request),
    schedules: unscoped.schedules,
    staleness: () => unscoped.staleness(),
    catchUp: () => unscoped.catchUp(),
    health: () => unscoped.health(),
    metrics: () => unscoped.metrics(),
  };
  return backend;
}
