/**
 * Declares each kind of state row: its owner, type and key, what deleting a job does to it, and its part in backups and
 * the change feed. A key starts with the kind's name in kebab case. Range scans rely on the lexicographic order of keys.
 */
import { cacheLast } from '../../../base/cache-last.ts';
import { parseUid, partsOfRun, uidFromKey, uidKey } from '../../../jobs/ids.ts';
import type { AuditList } from './audit-rows.ts';
import { escaped, padded, scheduleName } from './key-parts.ts';
import type { StateRow } from './state-row.ts';
import type { Slot, WorkflowList } from './workflow-rows.ts';

export interface RowKind<Type extends StateRow['type'] = StateRow['type'], Key = unknown> {
  /** `job`: the key contains a job's uid. `name`: it contains a job name, which may outlive the job. */
  readonly owner: 'job' | 'name' | 'cluster';
  readonly type: Type;
  /**
   * `removed` by the entry that deletes the job; `purged` by the time its `purge` row is gone; `expires` later, by a timer,
   * a bound or the end of other work; `kept`, because it does not depend on the job.
   */
  readonly onJobDeletion: 'removed' | 'purged' | 'expires' | 'kept';
  /** The key, or a function that builds it. */
  readonly key: Key;
  /**
   * A full backup has all rows. A restore copies them, unless they are `rebuilt` by special rules or `skipped`. `jobs-only` rows
   * are also in backups of that kind.
   */
  readonly backup: 'copied' | 'jobs-only' | 'rebuilt' | 'skipped';
  /** What the change feed reports as changed. For `job`, the uid must be the key's second part. */
  readonly feed: 'job' | 'nodes' | null;
}

const [ofJob, ofName, ofCluster] = [ownedBy('job'), ownedBy('name'), ownedBy('cluster')];

export const ROW_KINDS = {
  // Jobs and their schedules.
  name: ofName(
    'name',
    'removed',
    cacheLast((name) => `name/${escaped(name)}`),
  ),
  orphans: ofName('orphans', 'kept', (name: string) => `orphans/${escaped(name)}`),
  job: ofJob('job', 'removed', (uid: string) => keysOfJob(uid).job, { backup: 'jobs-only', feed: 'job' }),
  status: ofJob('status', 'removed', (uid: string) => keysOfJob(uid).status, { backup: 'jobs-only', feed: 'job' }),
  generation: ofJob(
    'generation',
    'purged',
    (uid: string, generation: number) => `generation/${uidKey(uid)}/${padded(generation, 8)}`,
  ),
  due: ofJob('due', 'removed', (nextMs: number, uid: string) => `due/${padded(nextMs, 15)}/${uidKey(uid)}`),
  fire: ofJob('fire', 'purged', (uid: string, firstMs: number) => `fire/${uidKey(uid)}/${padded(firstMs, 15)}`, {
    feed: 'job',
  }),
  purge: ofJob('purge', 'purged', (uid: string) => `purge/${uidKey(uid)}`),
  schedule: ofJob(
    'schedule',
    'purged',
    (uid: string, key: string, variant?: string) => `schedule/${uidKey(uid)}/${scheduleName({ key, variant })}`,
    { feed: 'job' },
  ),
  schedules: ofJob('schedules', 'purged', (uid: string) => `schedules/${uidKey(uid)}`),
  schedulesDue: ofJob('index', 'purged', (uid: string) => `schedules-due/${uidKey(uid)}`),
  scheduleVariants: ofJob('index', 'purged', (uid: string) => `schedule-variants/${uidKey(uid)}`),

  // Runs.
  run: ofJob('run', 'purged', keyOfRun, { feed: 'job' }),
  runs: ofJob('index', 'purged', (uid: string) => keysOfJob(uid).runs),
  execution: ofJob(
    'execution',
    'purged',
    (uid: string, key: string, ordinal: number, attempt: number) =>
      `execution/${uidKey(uid)}/${key}/${padded(ordinal, 5)}/${padded(attempt, 5)}`,
    { feed: 'job' },
  ),
  checkpoint: ofJob(
    'checkpoint',
    'purged',
    (uid: string, key: string, ordinal: number) => `checkpoint/${uidKey(uid)}/${key}/${padded(ordinal, 5)}`,
    { feed: 'job' },
  ),
  wait: ofJob('wait', 'purged', (run: string, ordinal: number | null) =>
    ordinal === null ? keyOfWait(run) : `wait/${run}/${ordinal}`,
  ),
  deadline: ofJob(
    'deadline',
    'purged',
    (atMs: number, run: string, ordinal: number | null) =>
      `deadline/${padded(atMs, 15)}/${run}${ordinal === null ? '' : `/${ordinal}`}`,
  ),
  open: ofJob('open', 'expires', (execution: string) => `open/${execution}`),
  held: ofJob('held', 'expires', (run: string) => `held/${run}`),
  line: ofJob('line', 'expires', (uid: string, hash: string) => `line/${uidKey(uid)}/${hash}`),
  key: ofJob('key', 'expires', (uid: string, hash: string) => `key/${uidKey(uid)}/${hash}`),
  payloads: ofJob('payloads', 'purged', (uid: string) => `payloads/${uidKey(uid)}`),
  pinnedPayloads: ofJob('index', 'purged', (uid: string) => `pinned-payloads/${uidKey(uid)}`),
  pinnedPayload: ofJob('pinned-payload', 'purged', (uid: string, id: string) => `pinned-payload/${uidKey(uid)}/${id}`),
  payload: ofJob(
    'payload',
    'purged',
    (uid: string, id: string, part: number) => `payload/${uidKey(uid)}/${id}/${padded(part, 5)}`,
  ),
  timers: ofJob('index', 'expires', (owner: string) => `timers/${owner}`),
  later: ofJob('later', 'expires', (atMs: number, owner: string) => `later/${padded(atMs, 15)}/${owner}`),

  // History.
  history: ofJob('index', 'purged', (uid: string) => keysOfJob(uid).history),
  failed: ofJob('finished', 'purged', (uid: string, number: number) => `failed/${uidKey(uid)}/${padded(number, 12)}`),
  failure: ofJob('failure', 'purged', (uid: string, number: number) => `failure/${uidKey(uid)}/${padded(number, 12)}`),
  units: ofJob('index', 'purged', (uid: string) => `units/${uidKey(uid)}`),
  errors: ofJob('errors', 'removed', (uid: string) => `errors/${uidKey(uid)}`),
  activity: ofJob(
    'activity',
    'removed',
    cacheLast((uid) => `activity/${uidKey(uid)}`),
  ),
  activityPage: ofJob(
    'activity-page',
    'removed',
    (uid: string, stepMs: number, slot: number) => `activity/${uidKey(uid)}/${stepMs}/${slot}`,
  ),
  statistics: ofJob(
    'statistics',
    'removed',
    (uid: string, page: number) => `statistics/${uidKey(uid)}/${padded(page, 5)}`,
  ),
  statisticsOrder: ofCluster('index', 'kept', 'statistics-order'),
  ended: ofCluster('index', 'kept', 'ended'),

  // Batches and backfills.
  batch: ofCluster('batch', 'expires', (id: string) => `batch/${id}`),
  batchPart: ofCluster(
    'batch-part',
    'expires',
    (id: string, number: number) => `batch-part/${id}/${padded(number, 4)}`,
  ),
  member: ofCluster('member', 'expires', (id: string) => `member/${id}`),
  backfills: ofJob('backfills', 'purged', (uid: string) => `backfills/${uidKey(uid)}`),
  backfill: ofJob('backfill', 'purged', (id: string) => `backfill/${pathOfId(id)}`, { feed: 'job' }),
  backfillPart: ofJob(
    'backfill-part',
    'purged',
    (id: string, number: number) => `backfill-part/${pathOfId(id)}/${padded(number, 3)}`,
  ),

  // Workflow runs, which belong to their root job.
  workflow: ofJob('workflow', 'expires', (id: string) => `workflow/${pathOfId(id)}`, { feed: 'job' }),
  workflowStart: ofJob(
    'workflow-start',
    'expires',
    (createdMs: number, id: string) => `workflow-start/${padded(createdMs, 15)}/${id}`,
  ),
  /** A space sorts before any character of an escaped name, so a job's branches are adjacent. */
  step: ofJob(
    'step',
    'expires',
    (workflow: string, job: string, branch?: string) =>
      `step/${pathOfId(workflow)}/${escaped(job)}${branch === undefined ? '' : ` ${branch}`}`,
  ),
  workflows: ofJob('workflows', 'expires', (uid: string) => `workflows/${uidKey(uid)}`),
  endedWorkflow: ofJob(
    'ended-workflow',
    'expires',
    (uid: string, list: WorkflowList, number: number) => `ended-workflow/${uidKey(uid)}/${list}/${padded(number, 12)}`,
  ),
  triggers: ofJob('triggers', 'expires', (uid: string) => `triggers/${uidKey(uid)}`),
  trigger: ofJob('trigger', 'expires', (uid: string, number: number) => `trigger/${uidKey(uid)}/${padded(number, 12)}`),
  joins: ofJob('index', 'purged', (uid: string) => `joins/${uidKey(uid)}`),
  join: ofJob('join', 'purged', (uid: string, slot: Slot) => `join/${uidKey(uid)}/${slot}`),

  // Notifications and the audit log. The cluster that made a backup has sent its notifications since.
  check: ofJob('check', 'removed', (atMs: number, uid: string) => `check/${padded(atMs, 15)}/${uidKey(uid)}`),
  message: ofCluster(
    'message',
    'expires',
    (dueMs: number, number: number) => `message/${padded(dueMs, 15)}/${padded(number, 12)}`,
    { backup: 'skipped' },
  ),
  undelivered: ofCluster('message', 'expires', (number: number) => `undelivered/${padded(number, 12)}`, {
    backup: 'skipped',
  }),
  problems: ofCluster('problems', 'kept', 'problems', { backup: 'skipped' }),
  incident: ofCluster(
    'incident',
    'kept',
    (recipient: string, key: string) => `incident/${escaped(recipient)}/${escaped(key)}`,
  ),
  receiver: ofCluster('record', 'kept', (name: string) => `receiver/${escaped(name)}`),
  dismissal: ofCluster('record', 'kept', (name: string) => `dismissal/${escaped(name)}`),
  audit: ofCluster('audit', 'expires', (list: AuditList, number: number) => `audit/${list}/${padded(number, 12)}`),
  versions: ofName('versions', 'expires', (name: string) => `versions/${escaped(name)}`),
  version: ofName(
    'version',
    'expires',
    (name: string, number: number) => `version/${escaped(name)}/${padded(number, 8)}`,
  ),

  // Nodes and access.
  node: ofCluster(
    'node',
    'kept',
    cacheLast((node) => `node/${node}`),
    { backup: 'skipped', feed: 'nodes' },
  ),
  agent: ofCluster('agent', 'kept', (node: string) => `agent/${escaped(node)}`, { feed: 'nodes' }),
  agentName: ofCluster('agent-index', 'kept', (name: string) => `agent-name/${escaped(name)}`, { backup: 'rebuilt' }),
  agentKey: ofCluster('agent-index', 'kept', (key: string) => `agent-key/${key}`, { backup: 'rebuilt' }),
  revokedAgents: ofCluster('revoked-agents', 'kept', (node: string) => `revoked-agents/${node.slice(0, 2)}`),
  joinToken: ofCluster('join-token', 'kept', (id: string) => `join-token/${escaped(id)}`),
  joinTokens: ofCluster('join-tokens', 'kept', 'join-tokens', { backup: 'rebuilt' }),
  token: ofCluster('record', 'kept', (name: string) => `token/${escaped(name)}`),
  secret: ofCluster('record', 'kept', (name: string) => `secret/${escaped(name)}`),
  signOut: ofCluster('record', 'kept', (name: string) => `sign-out/${escaped(name)}`),
  admitted: ofCluster('admitted', 'kept', (counter: string) => `admitted/${counter}`, { backup: 'skipped' }),

  // The cluster.
  meta: ofCluster('meta', 'kept', 'meta', { backup: 'jobs-only' }),
  calendar: ofCluster('record', 'kept', (name: string) => `calendar/${escaped(name)}`, { backup: 'jobs-only' }),
  request: ofCluster('request', 'expires', (scope: string) => `request/${scope}`, { backup: 'rebuilt' }),
  /** A part of a large row that is being restored. No backup is taken meanwhile. */
  restorePart: ofCluster('payload', 'kept', (number: number) => `restore-part/${padded(number, 5)}`),
  /** A further page of a sorted index, whose owner and lifetime it shares. */
  page: ofCluster('index', 'expires', (index: string, entry: string) => `page/${index}/${entry}`),
};

export type KindName = keyof typeof ROW_KINDS;

export const KIND_NAMES = Object.keys(ROW_KINDS) as readonly KindName[];

/** The kind's name as it appears in keys and reports. `apply` must not use Unicode case conversion. */
export function labelOfKind(kind: KindName): string {
  return kind.replace(/[A-Z]/g, (letter) => `-${String.fromCharCode(letter.charCodeAt(0) + 32)}`);
}

const KIND_BY_LABEL = new Map(KIND_NAMES.map((kind) => [labelOfKind(kind), kind]));

export function kindOfKey(key: string): KindName | undefined {
  const slash = key.indexOf('/');
  const kind = KIND_BY_LABEL.get(slash === -1 ? key : key.slice(0, slash));
  // The only two kinds that share a prefix.
  return kind === 'activity' && key.includes('/', slash + 1) ? 'activityPage' : kind;
}

/** Returns the uid of the job that owns the row, if any. The job may have been deleted. */
export function jobOfKey(key: string): string | undefined {
  const kind = kindOfKey(key);
  if (kind === 'page') return jobOfKey(key.slice(key.indexOf('/') + 1));
  if (kind === undefined || ROW_KINDS[kind].owner !== 'job') return undefined;
  // A padded uid, a plain one, or the start of an ID. In a time index, it follows the time.
  const uid = /^[^/]+\/(?:\d+\/)?(\w+-\w+)/.exec(key)?.[1] ?? '';
  return parseUid(uid) === undefined ? uidFromKey(uid) : uid;
}

type Declare = <Type extends StateRow['type'], Key>(
  type: Type,
  onJobDeletion: RowKind['onJobDeletion'],
  key: Key,
  options?: Partial<Pick<RowKind, 'backup' | 'feed'>>,
) => RowKind<Type, Key>;

function ownedBy(owner: RowKind['owner']): Declare {
  return (type, onJobDeletion, key, { backup = 'copied', feed = null } = {}) => ({
    owner,
    type,
    onJobDeletion,
    key,
    backup,
    feed,
  });
}

/** Caches the last job's keys: an entry uses them repeatedly, and a reused string is hashed only once. */
function keysOfJob(uid: string): typeof recent {
  if (uid === recent.uid) return recent;
  const key = uidKey(uid);
  recent = { uid, job: `job/${key}`, status: `status/${key}`, runs: `runs/${key}`, history: `history/${key}` };
  return recent;
}

let recent = { uid: '', job: '', status: '', runs: '', history: '' };

function keyOfRun(uid: string, key: string): string {
  if (key !== lastRun.key || uid !== lastRun.uid) lastRun = { uid, key, row: `run/${uidKey(uid)}/${key}` };
  return lastRun.row;
}

let lastRun = { uid: '', key: '', row: '' };

const keyOfWait = cacheLast((run) => `wait/${run}`);

const pathOfId = cacheLast((id) => {
  const [uid, key] = partsOfRun(id);
  return `${uidKey(uid)}/${key}`;
});
