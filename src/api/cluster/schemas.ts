import {
  anything,
  bool,
  deprecated,
  integer,
  listOf,
  mapOf,
  object,
  oneOf,
  optional,
  orNull,
  text,
  type ValueOf,
  word,
} from '../../base/json/shape.ts';
import { LINK_CAUSES } from '../../cluster/discovery/link-report.ts';
import { EXECUTION } from '../runs/schemas.ts';

const MEMBER_FIELDS = {
  Name: text('the name of the node'),
  Addr: text('the host of its address'),
  Port: integer('the port of its address'),
  Tags: mapOf(text(), 'its tags, with `server` and `version`'),
  Status: integer('1 alive, 3 left, 4 failed'),
  ...{ ProtocolMin: integer(), ProtocolMax: integer(), ProtocolCur: integer() },
  ...{ DelegateMin: integer(), DelegateMax: integer(), DelegateCur: integer() },
  node: text('the node ID'),
  boot: integer('how many times it has started'),
  is_server: bool('whether it is a server'),
  is_leader: bool('whether it is the leader'),
  is_alive: bool('whether the leader can reach it'),
  is_drained: bool('whether it is drained and receives no new work'),
  disk_full: optional(bool('`true`: its disk is nearly full, and it receives no new work')),
  stalled: optional(bool('`true`: a worker that is blocked by a handler, and receives no new work')),
  session: integer('its session number'),
  slots: integer('how many attempts it can run at once'),
  slots_used: integer('how many attempts are running'),
  version: text('the version of its build'),
  address: text('where it can be reached'),
  executors: listOf(text(), 'the executors that it supports; it receives only jobs that use one of them'),
  drained_by: optional(text('who drained it, if known')),
};
/** Compatible with Dkron's `/v1/leader`. */
export const LEADER = object(MEMBER_FIELDS, 'Leader');
const LISTED_MEMBER = {
  ...MEMBER_FIELDS,
  id: text('the node ID'),
  statusText: word(['alive', 'left', 'failed']),
  credential: word(
    ['cluster-key', 'identity', 'revoked', 'api'],
    'how it authenticates: with the cluster key, with an identity of its own (or one that was `revoked`), or as a worker through the API',
  ),
};
export const MEMBER = object(LISTED_MEMBER, 'Member');
export type Member = ValueOf<typeof MEMBER>;
export const DRAINED_MEMBER = object({
  ...LISTED_MEMBER,
  running: listOf(EXECUTION, 'the attempts still running on the node'),
});

export const LIMIT = object(
  {
    name: text('the name of the shared limit'),
    units: integer('capacity in units'),
    used: integer('units in use'),
    rate: optional(text('the rate limit in units per period, such as `100/minute`')),
  },
  'Limit',
);
export type Limit = ValueOf<typeof LIMIT>;

export const RESTORE_STEP = object({
  backup: text('the checksum of the file, the same in all steps'),
  step: word(['begin', 'rows', 'part', 'end']),
  level: optional(integer('for `begin`: the feature level of the backup')),
  version: optional(text('for `begin`: the build that wrote the backup')),
  keep_waiting: optional(bool('for `begin`: keep waiting and retrying runs, and pause all jobs with `hold`')),
  rows: optional(listOf(anything(), 'for `rows`: key and row pairs, in key order')),
  key: optional(text('for `part`: the key of a row that is too large for one step')),
  index: optional(integer('for `part`: its position, from 0')),
  count: optional(integer("for `part`: the number of the row's parts")),
  data: optional(text("for `part`: up to 192 KiB of the row's JSON, in base64")),
});
export const RESTORE_PROGRESS = object({
  after: text('the key of the last restored row; the next step continues after it'),
  rows: integer('the number of rows received'),
  done: bool('whether the restore is complete and jobs are being scheduled'),
});

export const SETTINGS = object(
  {
    cluster: text('the name of the cluster'),
    keep_fires: text('retention period for schedule outcomes'),
    keep_audit: text('retention period for the audit log'),
    default_zone: text('the default time zone of jobs'),
    default_targets: oneOf(word(['all']), integer('the default number of nodes that a job runs on')),
    default_targets_explicit: optional(bool('`true` if `default_targets` is `all`')),
    defaults: optional(deprecated(integer('deprecated; only the CLI and the web UI of 0.17 use it'))),
  },
  'Settings',
);

const LINKS = object(
  {
    status: word(
      ['ok', 'broken', 'unknown', 'external'],
      'whether every server reaches every other server directly and every agent reaches two; not checked with an `external` NATS',
    ),
    problems: listOf(
      object({
        from: text('the node that found the problem'),
        to: orNull(text('the server that it cannot reach; null if the cause is `one-server`')),
        cause: word(LINK_CAUSES),
        address: orNull(text('the address that failed')),
        detail: text('a description, with the cause'),
      }),
      'at most 50, those of servers first',
    ),
    omitted: integer('the number of further problems'),
    unknown: listOf(text(), 'at most 50 nodes that have not reported yet'),
    nats_servers: optional(integer('with an external NATS: how many of its addresses this server knows')),
  },
  'Links',
);
export type Links = ValueOf<typeof LINKS>;

export const HEALTH = object(
  {
    status: word(['healthy', 'unhealthy']),
    issues: optional(listOf(text(), 'the failed health checks')),
    warnings: optional(
      listOf(text(), 'problems that do not stop this server from working, such as another server being unreachable'),
    ),
    zone_data: text('the version of the time zone database on this server'),
    leader: bool('whether this server is the leader'),
    leader_name: orNull(text('the name of the leader')),
    term: integer('the Raft term'),
    applied_index: integer('the last log index that this server has applied'),
    commit_index: integer('the last log index that it knows to be committed'),
    links: optional(LINKS),
  },
  'Health',
);
export type Health = ValueOf<typeof HEALTH>;

export const CLUSTER = object(
  {
    leader: orNull(text('the name of the leader')),
    term: integer('the Raft term'),
    commit_index: integer('the last committed log index'),
    last_index: integer('the last log index'),
    first_index: integer('the first retained log index'),
    feature_level: integer('the feature level, which all servers support'),
    settled: bool('whether no membership change is in progress'),
    servers: listOf(
      object(
        {
          name: text('the name of the server'),
          node: text('the node ID'),
          role: word(['voter', 'joining', 'leaving', 'learner'], 'its Raft membership role'),
          replaces: orNull(text('the server that it is replacing')),
          is_leader: bool('whether it is the leader'),
          alive: orNull(bool('whether the leader can reach it; null if this server is not the leader')),
          match_index: integer('the last log index replicated to it'),
          replication: text('its replication state'),
          wounded: bool(
            'whether it lost part of its log or state, and does not count towards quorum until it recovers',
          ),
        },
        'Server',
      ),
    ),
    waiting: listOf(object({ name: text(), node: text() }), 'servers waiting to be added'),
    issues: optional(listOf(text(), 'why there is no leader')),
    links: optional(LINKS),
    problems: optional(
      listOf(
        object({ kind: text('such as `failed-backup`'), subject: text(), text: text(), advice: text() }),
        'the current cluster problems, at most 100; omitted for scoped tokens',
      ),
    ),
    archive: optional(text("this server's `backup-dir`, if it has `backup-continuous`")),
    uuid: optional(text("with `archive`: the cluster's UUID, which identifies its timeline")),
    had_jobs: optional(bool('`true` if the cluster has had a job or a restore, and therefore refuses a full restore')),
    restored: optional(bool('`true` if its state came from a full restore or a recovery')),
    awaits_restore: optional(bool('`true` while `await-restore` makes this server refuse writes')),
    write_refusal: optional(text('with `awaits_restore`: the reason, followed by one line for each way to proceed')),
    level_issues: optional(listOf(text(), 'why the feature level is below the highest that this server supports')),
  },
  'Cluster',
);
export type Cluster = ValueOf<typeof CLUSTER>;

export const CHANGE_EVENT = object(
  {
    type: word(['change']),
    jobs: oneOf(listOf(text()), word(['all'])),
    nodes: bool('whether nodes joined, left or were drained'),
    cluster: bool('whether limits, pauses, settings, the leader or the servers changed'),
  },
  'ChangeEvent',
);
export type ChangeEvent = ValueOf<typeof CHANGE_EVENT>;
