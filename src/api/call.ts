/**
 * What an operation is given: the node's context, and one call as a door has read it. And its answer, before a door puts that on its
 * wire: a body or events, and warnings with it.
 */
import { CodedError } from '../base/errors.ts';
import type { Log, Metrics } from '../base/telemetry.ts';
import type { Clock } from '../base/time.ts';
import type { SecretBox } from '../cluster/secret-box.ts';
import type { StreamName } from '../executors/streams.ts';
import type { WorkerAnswer, WorkerCall } from '../executors/workers/worker-call.ts';
import type { Caller } from '../jobs/caller.ts';
import type { WallClock } from '../jobs/instant.ts';
import type { ExecutorKind } from '../jobs/options/executor-kind.ts';
import type { Role } from '../jobs/role.ts';
import type { WorkProgress } from '../jobs/work-progress.ts';
import { UTC, type Zones } from '../jobs/zone.ts';
import type { WantedJob } from '../scheduler/state/intent.ts';
import type { JobView } from '../scheduler/state/views.ts';
import type { Changes } from '../scheduler/storage/changes.ts';
import type { Lock, Rights } from './access/identify.ts';
import type { Refusal } from './access/refusals.ts';
import type { Tokens } from './access/tokens.ts';
import type { Backend } from './backend/backend.ts';
import type { JsonOut } from './json-text.ts';
import type { Query } from './query.ts';
import type { Tested } from './rows/message-answers.ts';
import type { OperationRow } from './rows/row.ts';
import type { writeRun } from './views-json.ts';

/** A row of the table with its name, and the code that does it. */
export interface Operation extends OperationRow {
  readonly name: string;
  readonly run: (context: ApiContext, call: Call) => Promise<Answer>;
}

/** What the operations need; one for all doors of a node. */
export interface ApiContext {
  readonly operations: readonly Operation[];
  /** Of this build. */
  readonly version: string;
  readonly backend: Backend;
  readonly clock: Clock;
  readonly zones: Zones;
  /** The executors that this cluster knows, for the check of jobs. */
  readonly executors: readonly string[];
  /** Programs whose options this server knows. */
  readonly programs?: ReadonlyMap<string, ExecutorKind>;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly messages: MessagePort;
  /** Looks after the programs that work for jobs; null: nobody does. */
  readonly workers: WorkerPort | null;
  readonly access: Access;
  /** Hears of each refusal of a caller with a known token. */
  readonly refused: (refusal: Refusal) => void;
  /** Throws `forbidden` if the caller's token is not for the job as it is to be. Absent: it is for all. */
  readonly mayPut?: (wanted: WantedJob) => Promise<unknown>;
  /** Ends a wait with `unauthorized` when the caller's token is revoked or expires. Absent: the caller has no such token. */
  readonly unlessRevoked?: <Value>(waiting: Promise<Value>) => Promise<Value>;
  /** Absent: this server has no key for secrets. */
  readonly secrets?: SecretKey;
  /** Ends this node in good order, once its open calls are answered. */
  readonly leave: () => void;
  /** For calls that bring no request id of their own. */
  readonly makeRequestId: () => string;
  /** Calls that wait for a run, over all doors. */
  readonly waiting: { count: number; readonly countMax: number };
  /** Calls that follow what changes, over all doors. */
  readonly listening: { count: number; readonly countMax: number };
}

/** Who may use the doors of this server. */
export interface Access {
  readonly tokens: Tokens;
  /** The token of the file, as it is now; null: there is no file, and HTTP is open. */
  readonly apiToken: (() => string) | null;
  /** What calls over NATS may do that bring no token; null: nothing. */
  readonly natsRole: Role | null;
}

export function lockOf({ tokens, apiToken, natsRole }: Access, door: Door): Lock {
  return { tokens, apiToken, openTo: door === 'nats' ? natsRole : apiToken === null ? 'admin' : null };
}

/** `warnings`: for those who set a secret. */
export interface SecretKey {
  readonly box: SecretBox;
  readonly warnings: readonly string[];
}

/** Rejects only if there are too many workers. */
export interface WorkerPort {
  readonly call: (call: WorkerCall) => Promise<WorkerAnswer>;
}

/** The messenger of this server. */
export interface MessagePort {
  /** Sends a test to the receivers of messages about this job; null: to all. */
  readonly test: (job: JobView | null) => Promise<readonly Tested[]>;
  /** Names that `notify` may have, beside mail addresses. */
  readonly receivers: () => readonly string[];
  readonly hasMail: () => boolean;
}

export const WAITING_MAX = 10_000;
export const LISTENING_MAX = 1_000;

export type Door = 'http' | 'nats';

/** What a call of a webhook says in its headers. */
export interface HookHeaders {
  /** The secret itself, as GitLab sends it, or as a bearer token. */
  readonly secret?: string | undefined;
  /** `sha256=` and the HMAC of the body, as GitHub, Gitea and others send it. */
  readonly signature?: string | undefined;
  /** The same if the sender repeats the call. */
  readonly delivery?: string | undefined;
}

/** One call as a door has read it. */
export interface Call {
  readonly query: Query;
  readonly body: Uint8Array;
  /** Of the job; '' where there is none. */
  readonly name: string;
  /** Of the run or execution; '' where there is none. */
  readonly id: string;
  readonly requestId?: string | undefined;
  readonly by?: Caller;
  /** Absent: the door leaves it to `perform` to look at `authorization`. */
  readonly rights?: Rights;
  /** The header as it came. */
  readonly authorization?: string | undefined;
  /** Headers `If-Match` and `If-None-Match` as they came, by either door. */
  readonly ifMatch?: string | undefined;
  readonly ifNoneMatch?: string | undefined;
  /** Of a call of a webhook. */
  readonly hook?: HookHeaders;
  /** Header `Carillon-Until` as it came. */
  readonly until?: string | undefined;
  /**
   * The command line of a339be8 or b34cc85 asks, which puts no job with fields that it does not know. It says so in no other way than
   * this: over HTTP its headers are those of a bare Node program, over NATS its reads have a request id.
   */
  readonly isCommandLine?: boolean;
}

/** The clock that people mean who say `03:00`. Default: that of the cluster. */
export function clockIn({ backend, clock, zones }: ApiContext, zone = backend.facts().defaultZone): WallClock {
  return { nowMs: clock.now(), zone: zones.table(zone) ?? UTC };
}

/** That of the job, if the call is about one. */
export async function clockOf(context: ApiContext, job: unknown): Promise<WallClock> {
  const found = typeof job === 'string' && job !== '' ? await context.backend.job(job) : undefined;
  return clockIn(context, found?.job.zone);
}

/** Throws where a server of an earlier build could not apply what comes of it. */
export async function mustBeKnownToAll({ backend }: ApiContext, what: string, level: number): Promise<void> {
  // It never falls.
  if (backend.facts().level >= level) return;
  const isKnown = async () => (await backend.servers()).level.featureLevel >= level;
  if (await isKnown()) return;
  // In a new cluster the level has just risen, and the disk may not have it yet.
  await backend.catchUp();
  if (await isKnown()) return;
  throw new CodedError('conflict', `not every server knows ${what} yet: upgrade the others first`);
}

/** Mere presence counts, as in Dkron; over NATS `false` is no. */
export function isPresent(query: Query, name: string): boolean {
  const value = query[name];
  return value !== undefined && value !== null && value !== false;
}

export interface Answer {
  /** HTTP's. Over NATS 400 and above become a service error with that code. */
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: JsonOut;
  readonly isProblem?: boolean;
  /** Instead of the body: told one by one, as the client takes them. */
  readonly events?: AsyncGenerator<AnswerEvent>;
  /** Instead of the body: a file that is made while it is sent. */
  readonly file?: AsyncGenerator<Uint8Array>;
  /** The events end only with their reader. */
  readonly isEndless?: boolean;
  /** Who does not ask for events gets their text alone. */
  readonly hasText?: boolean;
  /** Plain jobs hold no big integers, so that the fast writer does for them. */
  readonly isPlain?: boolean;
}

/** `id` says where to go on after it. Null: nothing has happened for a while. */
export type AnswerEvent = {
  readonly id: string;
  readonly event: LogEvent | ChangeEvent;
} | null;

/** What an operator should not overlook. Header values are bytes on the wire, so what is not ASCII travels escaped. */
export function warningHeader(warnings: readonly string[]): Record<string, string> {
  if (warnings.length === 0) return {};
  const text = warnings
    .join('; ')
    .replace(/[^\x20-\x7e]/gu, (char) => encodeURIComponent(Buffer.from(char).toString()));
  return { 'Carillon-Warning': text };
}

/** Beside those that it has already. */
export function withWarnings(answer: Answer, warnings: readonly string[]): Answer {
  if (warnings.length === 0) return answer;
  const known = answer.headers['Carillon-Warning'];
  const all = known === undefined ? warnings : [known, ...warnings];
  return { ...answer, headers: { ...answer.headers, ...warningHeader(all) } };
}

/** What `events` tells: what has changed, with jobs by name. */
export type ChangeEvent = { readonly type: 'change' } & Changes;

/** Which attempt an event is about. */
type OfAttempt = {
  readonly execution: string;
  readonly node_name: string;
  readonly attempt: number;
};

/** What `logs` tells of a run, one by one: all doors send these as JSON. */
export type LogEvent =
  /** The first and the last event: the run as it is then. */
  | { readonly type: 'run' | 'end'; readonly run: ReturnType<typeof writeRun> }
  | (OfAttempt & OutputPiece)
  /** So many bytes from `offset` on are missing: they are not kept, or only on a node that is away. */
  | (OfAttempt & Gap)
  | (OfAttempt & {
      readonly type: 'execution-ended';
      readonly outcome: string;
      readonly reason: string;
      readonly exit_code: number | null;
      readonly signal: string | null;
      /** What the work has come to. */
      readonly result: JsonOut;
    })
  | (OfAttempt & WorkProgress & { readonly type: 'progress' });

export type OutputPiece = {
  readonly type: 'output';
  /** `out` and `err` of a job with `streams: split`. */
  readonly stream: StreamName;
  /** Place of its first byte in all that the attempt has written. */
  readonly offset: number;
  readonly text: string;
};

export type Gap = { readonly type: 'gap'; readonly offset: number; readonly bytes: number };
