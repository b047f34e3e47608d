/** Response schemas for nodes, shared limits, settings and cluster membership. */
import {
  anything,
  listOf,
  mapOf,
  object,
  oneOf,
  optional,
  orNull,
  text,
  type ValueOf,
  whole,
  word,
  yesNo,
} from '../../base/shape.ts';
import { EXECUTION } from './run-answers.ts';

const MEMBER_FIELDS = {
  Name: text('the name of the node'),
  Addr: text('the host of its address'),
  Port: whole('the port of its address'),
  Tags: mapOf(text(), 'its tags, with `server` and `version`'),
  Status: whole('1 alive, 3 left, 4 failed'),
  ...{ ProtocolMin: whole(), ProtocolMax: whole(), ProtocolCur: whole() },
  ...{ DelegateMin: whole(), DelegateMax: whole(), DelegateCur: whole() },
  node: text('its id'),
  boot: whole('how often it has started'),
  is_server: yesNo('whether it is a server'),
  is_leader: yesNo('whether it leads'),
  is_alive: yesNo('whether the leader hears it'),
  is_drained: yesNo('whether somebody keeps new work from it'),
  session: whole('its session'),
  slots: whole('how many attempts it can run at once'),
  slots_used: whole('how many run now'),
  version: text('the version of its build'),
  address: text('where it can be reached'),
  executors: listOf(text(), 'how it can do the work of jobs: it gets only jobs of these executors'),
  drained_by: optional(text('who drained it, as far as the server knows')),
};
/** Compatible with Dkron's `/v1/leader`. */
export const LEADER = object(MEMBER_FIELDS, 'Leader');
const LISTED_MEMBER = { ...MEMBER_FIELDS, id: text('its id'), statusText: word(['alive', 'left', 'failed']) };
export const MEMBER = object(LISTED_MEMBER, 'Member');
export type Member = ValueOf<typeof MEMBER>;
export const DRAINED_MEMBER = object({
  ...LISTED_MEMBER,
  running: listOf(EXECUTION, 'the attempts that still run there'),
});

export const LIMIT = object(
  {
    name: text('the shared limit'),
    units: whole('how much there is'),
    used: whole('how much is taken'),
    rate: optional(text('how much attempts may take anew in a time, such as `100/minute`')),
  },
  'Limit',
);
export type Limit = ValueOf<typeof LIMIT>;

export const RESTORE_STEP = object({
  backup: text('the checksum of the file, the same in all steps'),
  step: word(['begin', 'rows', 'end']),
  level: optional(whole('of `begin`: the feature level of the backup')),
  version: optional(text('of `begin`: the build that wrote the backup')),
  rows: optional(listOf(anything(), 'of `rows`: key and row of each, in the order of the keys')),
});
export const RESTORE_PROGRESS = object({
  after: text('the key of the last row that the cluster has: the next step begins behind it'),
  rows: whole('how many rows have come'),
  done: yesNo('whether the cluster is restored, and runs its jobs'),
});

export const SETTINGS = object(
  {
    cluster: text('the name of the cluster'),
    keep_fires: text('how long the outcomes of nominal times are kept'),
    keep_audit: text('how long it is kept who did what'),
    default_zone: text('the time zone of jobs that name none'),
    default_targets: oneOf(word(['all']), whole('on how many nodes jobs run that do not say')),
  },
  'Settings',
);

export const HEALTH = object(
  {
    status: word(['healthy', 'unhealthy']),
    issues: optional(listOf(text(), 'what is wrong')),
    warnings: optional(
      listOf(text(), 'what needs a look although the server can work, such as another one that is not heard'),
    ),
    zone_data: text('the version of the time zone data that this server works with'),
    leader: yesNo('whether this server leads'),
    leader_name: orNull(text('who leads')),
    term: whole('the Raft term'),
    applied_index: whole('how far this server has applied the log'),
    commit_index: whole('how far it knows the log to be committed'),
  },
  'Health',
);
export type Health = ValueOf<typeof HEALTH>;

export const CLUSTER = object(
  {
    leader: orNull(text('who leads')),
    term: whole('the Raft term'),
    commit_index: whole('how far the log is committed'),
    last_index: whole('the last entry of the log'),
    first_index: whole('the first entry that is kept'),
    feature_level: whole('what all servers can do'),
    settled: yesNo('whether no change of the servers is under way'),
    servers: listOf(
      object(
        {
          name: text('the name of the server'),
          node: text('its id'),
          role: word(['voter', 'joining', 'leaving', 'learner'], 'what it is in the cluster'),
          replaces: orNull(text('the server whose place it takes')),
          is_leader: yesNo('whether it leads'),
          alive: orNull(yesNo('whether the leader hears it; null: this server cannot know')),
          match_index: whole('how much of the log it has'),
          replication: text('how the leader sends the log to it'),
          wounded: yesNo('whether it has lost a part of its log or its state, and does not count for now'),
        },
        'Server',
      ),
    ),
    waiting: listOf(object({ name: text(), node: text() }), 'servers that wait to be added'),
    issues: optional(listOf(text(), 'why nobody leads')),
  },
  'Cluster',
);
export type Cluster = ValueOf<typeof CLUSTER>;

export const CHANGE_EVENT = object(
  {
    type: word(['change']),
    jobs: oneOf(listOf(text()), word(['all'])),
    nodes: yesNo('whether nodes came, went or were drained'),
    cluster: yesNo('whether limits, pauses, settings, the leader or the servers changed'),
  },
  'ChangeEvent',
);
export type ChangeEvent = ValueOf<typeof CHANGE_EVENT>;
