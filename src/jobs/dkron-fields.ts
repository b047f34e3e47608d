/** The job fields that Carillon shares with Dkron, under Dkron's names. */
import { executorConfig, executorName } from './executor-config.ts';
import { field } from './field.ts';
import { choice, count, flag, mapOf, orNull, text, texts, time } from './field-kinds.ts';

/** The range that Dkron clients can send. The value is stored as given, but `RETRIES_MADE_MAX` caps actual retries. */
const RETRIES_MAX = 0xffff_ffff;

export const DKRON_FIELDS = {
  name: field({
    json: 'name',
    kind: text,
    standard: '',
    standardText: 'needed',
    meaning: 'the key: lower-case letters of any alphabet, digits, `_`, `-`; at most 255 bytes',
  }),
  displayName: field({ json: 'displayname', kind: text, standard: '', meaning: 'a name for people' }),
  timezone: field({
    json: 'timezone',
    kind: text,
    standard: '',
    standardText: "the cluster's, `UTC`",
    meaning: 'zone of the IANA data that the schedule is read in, such as `Europe/London`',
  }),
  schedule: field({
    json: 'schedule',
    kind: text,
    standard: '',
    standardText: 'needed',
    meaning: 'when, such as `0 3 * * *`, `@every 5m`, `@hourly`; a job with a parent needs none',
  }),
  owner: field({ json: 'owner', kind: text, standard: '', meaning: 'who looks after it' }),
  ownerEmail: field({
    json: 'owner_email',
    kind: text,
    standard: '',
    meaning: 'mail address of the owner, who is told what becomes of the job',
  }),
  disabled: field({
    json: 'disabled',
    kind: flag,
    standard: false,
    meaning:
      'whether the schedule is off; a disabled job cannot be run by hand either, unless it has a parent (as in Dkron), and its runs that wait begin once it is enabled',
  }),
  tags: field({
    json: 'tags',
    kind: texts,
    standard: null,
    standardText: 'none: every node',
    meaning:
      'the node must carry all of them; `web:1` means: on one node with the value `web`, and `!web`: on nodes without it',
    option: 'tag',
  }),
  metadata: field({ json: 'metadata', kind: texts, standard: null, meaning: 'labels to find the job by' }),
  retries: field({
    json: 'retries',
    kind: count(0, RETRIES_MAX),
    standard: 0,
    meaning:
      'further attempts after one that failed or timed out; 1,000 are made at most. An attempt may ask for a longer delay than `retry` has, of a day at most',
  }),
  parentJob: field({
    json: 'parent_job',
    kind: text,
    standard: '',
    meaning: 'run after each success of this job, instead of by a schedule',
  }),
  processors: field({
    json: 'processors',
    kind: mapOf(orNull(texts, {}), { type: 'object', allowed: 'an object of objects' }),
    standard: null,
    meaning: 'what else gets the whole output of each attempt, by name with its options, such as `{"files": {}}`',
  }),
  concurrency: field({
    json: 'concurrency',
    // Dkron clients may send '' and expect to read it back.
    kind: choice('allow', 'forbid', '', 'queue', 'replace', 'queue-all'),
    standard: 'allow',
    meaning:
      'what happens to a nominal time, or an event, while a run of the job is open: it runs too, is skipped, waits until no other is open (one at a time), or takes the place of what runs. With `queue-all` runs by hand and by events wait too, each for its turn. The `start_within` of a run that waits for another one begins with its turn',
    valueLevels: { queue: 4, replace: 4, 'queue-all': 9 },
  }),
  executor: field({
    json: 'executor',
    kind: executorName,
    standard: '',
    meaning: 'how the job does its work: one of the [executors](executors.md)',
  }),
  executorConfig: field({
    json: 'executor_config',
    kind: executorConfig,
    standard: null,
    meaning: "options of the executor, all strings (but a function's `input`, which is any JSON)",
  }),
  ephemeral: field({
    json: 'ephemeral',
    kind: flag,
    standard: false,
    meaning: 'delete the job after its first successful run',
  }),
  startsAtMs: field({
    json: 'starts_at',
    kind: time,
    standard: null,
    meaning:
      "nominal times before it are skipped; without an offset, such as `2026-12-24 18:00`, on the clock of the job's zone",
  }),
  expiresAtMs: field({
    json: 'expires_at',
    kind: time,
    standard: null,
    meaning: 'nominal times after it are skipped; read as `starts_at`',
  }),
} as const;
