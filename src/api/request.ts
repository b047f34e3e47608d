/** The transport-independent types of the API: the handlers' context, requests, responses and streamed events. */

import type { RestoreGate } from '../backup/restore-gate.ts';
import type { Clock } from '../base/clock.ts';
import { CodedError } from '../base/errors.ts';
import type { Log, Metrics } from '../base/telemetry.ts';
import type { LinkSummary } from '../cluster/discovery/link-report.ts';
import type { Survey } from '../cluster/nats/nats-survey.ts';
import type { SecretBox } from '../cluster/secret-box.ts';
import type { Caller } from '../jobs/caller.ts';
import type { ExecutorKind } from '../jobs/executor-kinds/executor-kind.ts';
import type { Happening } from '../jobs/happening.ts';
import type { Job } from '../jobs/job.ts';
import type { Role } from '../jobs/role.ts';
import type { RunOverrides } from '../jobs/run.ts';
import type { WorkProgress } from '../jobs/runs/progress.ts';
import type { Gzip } from '../jobs/runs/stored-payload.ts';
import type { WallClock } from '../jobs/schedule/time/instant.ts';
import { UTC, type Zones } from '../jobs/schedule/time/zone.ts';
import { readWarnings, type Warning, warningHeader } from '../jobs/warning.ts';
import type { NotificationSubscription } from '../messages/subscriptions.ts';
import type { DesiredJob } from '../scheduler/state/model/intent.ts';
import type { ClusterSettings } from '../scheduler/state/model/settings.ts';
import type { JobView } from '../scheduler/state/model/views.ts';
import type { Changes } from '../scheduler/storage/changes.ts';
import type { AuthPolicy } from './access/authenticate.ts';
import type { CallerPermissions } from './access/credentials.ts';
import type { Denial } from './access/denials.ts';
import type { People } from './access/people.ts';
import type { TokenCache } from './access/token-cache.ts';
import type { Backend } from './backend.ts';
import type { BackupStatus } from './backup/schemas.ts';
import { causeOf, levelIssues } from './cluster/level-issues.ts';
import type { DiskUsage } from './disk/schemas.ts';
import type { JsonOut } from './json.ts';
import type { Tested } from './notifications/schemas.ts';
import type { OperationDefinition } from './operation-definition.ts';
import type { Gap, OutputPiece } from './runs/output-text.ts';
import type { UploadOrder } from './runs/upload-order.ts';
import type { OidcClient } from './sign-in/oidc-client.ts';
import type { writeRun } from './view-json.ts';
import type { DeliveryRecorder } from './webhooks/delivery-recorder.ts';
import type { AttachStream } from './workers/stream-messages.ts';
import type { WorkerAnswer, WorkerCall } from './workers/worker-call.ts';

export interface Operation extends OperationDefinition {
  readonly name: string;
  readonly run: (context: ApiContext, call: ApiRequest) => Promise<ApiResponse>;
}

/** The dependencies of the handlers, shared by all transports of a node. */
export interface ApiContext {
  readonly operations: readonly Operation[];
  readonly version: string;
  readonly backend: Backend;
  readonly clock: Clock;
  readonly zones: Zones;
  readonly executors: readonly string[];
  /** External executor programs whose options this server can validate. */
  readonly programs?: ReadonlyMap<string, ExecutorKind>;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly messages: NotificationPort;
  /** Without it, `carillon doctor` has no reports from nodes. */
  readonly doctor?: DoctorPort;
  /** The path or URL of `backup-dir`, if continuous backup is on. */
  readonly archiveLocation?: string;
  /** Present with `backup-dir`. */
  readonly backupStatus?: () => Promise<BackupStatus>;
  /** Set for a scoped token. */
  readonly hidesBackupLocation?: true;
  /** Present with `await-restore`. */
  readonly restoreGate?: RestoreGate;
  /** If so, the cluster refuses a full restore. */
  readonly hadJobs?: () => Promise<boolean>;
  /** Whether a full restore or a recovery has given the cluster its state. */
  readonly wasRestored?: () => boolean;
  readonly clusterUuid?: string;
  /** Covers all jobs, whatever the caller's scope. */
  readonly diskUsage: () => Promise<DiskUsage>;
  /** The worker registry, or null if this server has none. */
  readonly workers: WorkerPort | null;
  readonly access: Access;
  /** Called whenever a request with a known token is denied. */
  readonly refused: (refusal: Denial) => void;
  /** Records webhook deliveries that started no run. */
  readonly deliveries: Pick<DeliveryRecorder, 'add'>;
  /** Throws `forbidden` if the caller's token may not save this job. Absent unless the token is restricted. */
  readonly mayPut?: (wanted: DesiredJob) => Promise<unknown>;
  /** Throws `forbidden` if the caller's token may not use these overrides. Absent unless the token is restricted. */
  readonly mayRun?: (job: Job, overrides: RunOverrides | undefined) => void;
  /** Marks an operator's jobs, or rejects with `forbidden` (`exposed-nodes.ts`). Absent for other roles. */
  readonly admitJobs?: ((jobs: readonly DesiredJob[]) => Promise<readonly DesiredJob[]>) | undefined;
  /** The same for the overrides of a run. */
  readonly admitOverrides?: (job: Job, overrides: RunOverrides) => Promise<RunOverrides>;
  /** Rejects with `unauthorized` if the caller's token is revoked or expires first. Absent if it cannot be revoked. */
  readonly unlessRevoked?: <Value>(waiting: Promise<Value>) => Promise<Value>;
  /** Absent if this server has no encryption key. */
  readonly secrets?: SecretKey;
  /** The settings with which this server would form a cluster. */
  readonly firstSettings: Pick<ClusterSettings, 'defaults' | 'defaultTargets' | 'isAllExplicit'>;
  /** Compresses on another thread. Absent on a virtual clock. */
  readonly compression?: { readonly gzip: Gzip; readonly order: UploadOrder };
  /** Absent on a single-node cluster. */
  readonly discovered?: DiscoveredFacts;
  /** Empty for a scoped token. */
  readonly clusterProblems?: () => readonly Readonly<Record<'kind' | 'subject' | 'text' | 'advice', string>>[];
  /** Absent if agents cannot join this node. */
  readonly joinTerms?: () => JoinTerms;
  /** Shuts this node down gracefully once in-flight requests have been answered. */
  readonly leave: () => void;
  /** Called before parts of a payload are staged for this job (`unused-uploads.ts`). */
  readonly onUpload?: (name: string, id: string) => void;
  /** For requests that carry no request ID. */
  readonly makeRequestId: () => string;
  /** Requests waiting for a run, across all transports. */
  readonly waiting: { count: number; readonly countMax: number };
  /** Open change streams, across all transports. */
  readonly listening: { count: number; readonly countMax: number };
}

/** What a join token needs: the pin of the cluster's CA, and the flags with which an agent finds the cluster. */
export type JoinTerms = { readonly pin: string | undefined; readonly flags: string } | { readonly refusal: string };

/** Data from discovery announcements, which is not in the replicated state. */
export interface DiscoveredFacts {
  links(): LinkSummary;
  /** Returns a server's API address if it has changed since the start with this boot number. */
  newAddress(node: string, boot: number): string | undefined;
}

export interface Access {
  readonly tokens: TokenCache;
  /** Returns the current token from `--api-token-file`. Null if there is no file, which leaves HTTP open. */
  readonly apiToken: (() => string) | null;
  /** The role of NATS requests without a token; null denies them. */
  readonly natsRole: Role | null;
  /** Carillon runs the NATS itself, so it has no logins or subjects of other systems. */
  readonly ownsNats?: boolean;
  /** Returns the IDs of the nodes whose jobs can read the cluster key or the admin token (`exposed-nodes.ts`). */
  readonly exposedNodes?: (() => ReadonlySet<string>) | undefined;
  /** Absent without `--sso-file`. */
  readonly sso?: SingleSignOn;
}

export interface SingleSignOn {
  readonly people: People;
  readonly provider: OidcClient;
  /** Not restricted to the caller's scope. */
  readonly backend: Backend;
  /** Limits its warnings, since anyone can cause them. */
  readonly log: Log;
}

export function authPolicyOf({ tokens, apiToken, natsRole, sso }: Access, transport: ApiTransport): AuthPolicy {
  return {
    tokens,
    apiToken,
    people: sso?.people,
    openTo: transport === 'nats' ? natsRole : apiToken === null ? 'admin' : null,
    isDirect: transport === 'nats',
  };
}

/** `warnings` are returned to callers who set a secret. */
export interface SecretKey {
  readonly box: SecretBox;
  readonly warnings: readonly string[];
}

/** Passes a worker's polls and streams to the worker registry. `call` rejects only if there are too many workers. */
export interface WorkerPort {
  readonly call: (call: WorkerCall) => Promise<WorkerAnswer>;
  /** Reports that the response to a call is not sent, so that its specs count as undelivered. */
  readonly abandon: (call: WorkerCall) => void;
  readonly attach: AttachStream;
}

export interface NotificationPort {
  /** Sends a test notification to the job's channels, or to all channels if `job` is null. */
  readonly test: (job: JobView | null, only?: string) => Promise<readonly Tested[]>;
  /** Brings this server's copy of the stored receivers up to date, unless it is at `recordsIndex`. */
  readonly load: (recordsIndex?: number) => Promise<void>;
  /** Whether this server's rules file or flags define the receiver. */
  readonly isInSettings: (name: string) => boolean;
  /** Channel names that `notify` accepts in addition to email addresses. */
  readonly receivers: () => readonly string[];
  /** The receivers and email addresses that would get this event of the job. */
  readonly recipients: (job: Job, happening: Happening) => readonly string[];
  /** The caller may not list the channels of the servers' rules: it is scoped, or not an operator. */
  readonly hidesChannels?: true;
  /** Whether email addresses can be notified, through `mail-host` or a stored receiver with `mail_owners`. */
  readonly hasMail: () => boolean;
  /** Whether this server has a `mail-host`. */
  readonly hasMailSettings: () => boolean;
  /** The problems of the cluster, and of jobs with these labels, that no receiver gets. */
  readonly unreported: (labels: Readonly<Record<string, string>>) => readonly string[];
}

export interface DoctorPort {
  /** The result includes this server's own report. */
  readonly survey: Survey;
  /** This server's notification rules. */
  readonly subscriptions: () => readonly NotificationSubscription[];
}

export const WAITING_REQUESTS_MAX = 10_000;
export const CHANGE_STREAMS_MAX = 1_000;

export type ApiTransport = 'http' | 'nats';

export interface HookHeaders {
  /** The plain secret, as GitLab sends it, or a bearer token. */
  readonly secret?: string | undefined;
  /** `sha256=` and the HMAC of the body, as GitHub, Gitea and others send it. */
  readonly signature?: string | undefined;
  /** Delivery ID, which stays the same when the sender retries. */
  readonly delivery?: string | undefined;
  /** The headers of Standard Webhooks, if the delivery is signed that way. */
  readonly standard?: { readonly id: string; readonly timestamp: string; readonly signatures: string } | undefined;
  readonly event?: string | undefined;
  /** The sender is GitHub, Gitea or a relative, which may send the payload as a form field. */
  readonly isForge?: boolean;
}

export interface ApiRequest {
  readonly query: Query;
  readonly body: Uint8Array;
  /** Name of the job or other resource; '' if none. */
  readonly name: string;
  /** ID of the run or attempt; '' if none. */
  readonly id: string;
  readonly requestId?: string | undefined;
  readonly by?: Caller | undefined;
  /** The caller's permissions. If absent, `authorizeRequest` derives them from `authorization`. */
  readonly rights?: CallerPermissions;
  readonly authorization?: string | undefined;
  /** The raw `If-Match` and `If-None-Match` headers, on either transport. */
  readonly ifMatch?: string | undefined;
  readonly ifNoneMatch?: string | undefined;
  readonly hook?: HookHeaders;
  /** The raw `Carillon-Until` header. */
  readonly until?: string | undefined;
  /** The raw headers of W3C Trace Context. */
  readonly traceparent?: string | undefined;
  readonly tracestate?: string | undefined;
  /** The caller is the CLI of 0.17, which refuses to save a job with the field `errexit`. */
  readonly refusesErrexit?: boolean;
  /** Resolves when the connection closes or the response has been sent. Only for a worker's poll over HTTP. */
  readonly closed?: Promise<void>;
  /** The largest response that the transport can carry. Only for a worker's poll over NATS. */
  readonly responseBytesMax?: number;
  /** Replaces the body and the response of a full-duplex operation. */
  readonly channel?: LineChannel;
  /** Authorizes and executes a request that has arrived on `channel`. */
  readonly dispatch?: (operation: Operation, request: ApiRequest) => Promise<ApiResponse>;
}

export interface LineChannel {
  /** A WebSocket: nothing arrives before `start`, and each `onData` and each `write` is one whole message. */
  readonly isSocket: boolean;
  listen(listener: ChannelListener): void;
  /** Stops reading the request until `resume`. */
  pause(): void;
  resume(): void;
  /**
   * Sends the status 200; what the handler returns is then ignored. A socket sends 101 or throws, and if the handler
   * then fails, it sends the problem and closes.
   */
  start(headers: Readonly<Record<string, string>>): void;
  /** Returns false if the client is not keeping up; `onDrain` then follows. */
  write(line: string): boolean;
  end(): void;
}

export interface ChannelListener {
  readonly onData: (chunk: Uint8Array) => void;
  /** The client has ended its request, and is still reading. */
  readonly onEnd: () => void;
  readonly onDrain: () => void;
  readonly onShutdown: () => void;
  /** The connection has closed, or the response has been sent. */
  readonly onClose: () => void;
}

/** The wall clock for reading local times such as `03:00`. Defaults to the cluster's time zone. */
export function wallClockIn(
  { backend, clock, zones }: ApiContext,
  zone = backend.cluster.facts(0).defaultZone,
): WallClock {
  return { nowMs: clock.now(), zone: zones.table(zone) ?? UTC };
}

/** The wall clock in the job's time zone, or in the cluster's if there is no such job. */
export async function jobWallClock(context: ApiContext, job: unknown): Promise<WallClock> {
  const found = typeof job === 'string' && job !== '' ? await context.backend.jobs.get(job) : undefined;
  return wallClockIn(context, found?.job.zone);
}

/** Throws `conflict` unless the cluster has reached the feature level, meaning that all servers support it. */
export async function requireFeatureLevel(context: ApiContext, what: string, level: number): Promise<void> {
  if (await hasFeatureLevel(context, level)) return;
  const isHeld = context.backend.cluster.serverLevels().some((server) => causeOf(server, level) === 'held');
  const subject = isHeld ? { kind: 'setting', name: 'hold-feature-level' } : undefined;
  throw new CodedError('conflict', `cannot use ${what} ${untilLevel(context, level)}`, {
    reason: 'upgrade-pending',
    subject,
  });
}

/** Ends a refusal with the required feature level, and what keeps the cluster from it. */
export function untilLevel({ backend }: ApiContext, level: number): string {
  const why = levelIssues(backend.cluster.serverLevels(), level).join('; ') || 'try again in a few seconds';
  return `until the cluster reaches feature level ${level}: ${why}`;
}

export async function hasFeatureLevel({ backend }: ApiContext, level: number): Promise<boolean> {
  // The level never decreases, so the cached value is safe.
  if (backend.cluster.facts(level).level >= level) return true;
  const isKnown = async () => (await backend.cluster.servers()).level.featureLevel >= level;
  if (await isKnown()) return true;
  // In a new cluster the level may have risen too recently to be on disk.
  await backend.catchUp();
  return isKnown();
}

/** As in Dkron, a flag is set if it is present at all. Over NATS, `false` unsets it. */
export function isPresent(query: Query, name: string): boolean {
  const value = query[name];
  return value !== undefined && value !== null && value !== false;
}

export interface ApiResponse {
  /** HTTP status. Over NATS, 400 and above become a service error with that code. */
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: JsonOut;
  readonly isProblem?: boolean;
  /** Replaces the body with an event stream, pulled at the client's pace. */
  readonly events?: AsyncGenerator<StreamEvent>;
  /** Replaces the body with a streamed file. */
  readonly file?: AsyncGenerator<Uint8Array>;
  /** The stream ends only when the client disconnects. */
  readonly isEndless?: boolean;
  /** Clients that do not accept events get the stream as plain text. */
  readonly hasText?: boolean;
  /** The body has no `bigint` or raw JSON, so `JSON.stringify` can write it. */
  readonly isPlain?: boolean;
}

/** `id` is the cursor for resuming after the event. Null is a heartbeat. */
export type StreamEvent = {
  readonly id: string;
  readonly event: LogEvent | ChangeEvent;
} | null;

export { warningHeader };

/** Appends to the response's existing warnings. */
export function withWarnings(answer: ApiResponse, warnings: readonly Warning[]): ApiResponse {
  if (warnings.length === 0) return answer;
  return { ...answer, headers: { ...answer.headers, ...warningHeader([...warningsIn(answer), ...warnings]) } };
}

export function warningsIn({ headers }: ApiResponse): readonly Warning[] {
  return readWarnings((name) => headers[name]);
}

export type ChangeEvent = { readonly type: 'change' } & Changes;

type AttemptRef = {
  readonly execution: string;
  readonly node_name: string;
  readonly attempt: number;
};

/** An event of the `logs` stream. All transports send it as JSON. */
export type LogEvent =
  /** The first and last events, with the run's state at that time. */
  | { readonly type: 'run' | 'end'; readonly run: ReturnType<typeof writeRun> }
  | (AttemptRef & OutputPiece)
  /** Bytes missing from `offset` on: they were not retained, or exist only on an unreachable node. */
  | (AttemptRef & Gap)
  | (AttemptRef & {
      readonly type: 'execution-ended';
      readonly outcome: string;
      readonly reason: string;
      readonly exit_code: number | null;
      readonly signal: string | null;
      readonly result: JsonOut;
    })
  | (AttemptRef & WorkProgress & { readonly type: 'progress' });

/** Runs `wait`, enforcing the limit on waiting requests across all transports. */
export async function whileWaiting<Value>(context: ApiContext, wait: () => Promise<Value>): Promise<Value> {
  const { waiting, unlessRevoked } = context;
  if (waiting.count >= waiting.countMax) {
    const advice = 'try again, or send the request without waiting';
    throw new CodedError('overloaded', `${waiting.countMax} requests are already waiting for runs: ${advice}`);
  }
  waiting.count += 1;
  // If the token is revoked, the request returns early, but it counts towards the limit until `wait` settles.
  const waited = wait().finally(() => {
    waiting.count -= 1;
  });
  return unlessRevoked?.(waited) ?? waited;
}

interface TimeSources {
  readonly clock: Pick<Clock, 'now'>;
  readonly backend: Pick<Backend, 'cluster'>;
}

/**
 * Never earlier than the log's time as of the last flush. Pauses end by the log's time, and this server's clock may be
 * behind the leader's.
 */
export function clusterNow({ clock, backend }: TimeSources): number {
  return Math.max(clock.now(), backend.cluster.loggedMs());
}

export function indexHeader(index: number): Record<string, string> {
  return { 'X-Carillon-Index': String(index) };
}

export function pageHeaders(page: { readonly total: number; readonly index: number }): Record<string, string> {
  return { 'X-Total-Count': String(page.total), ...indexHeader(page.index) };
}

/** Keyed by HTTP parameter name. As in Dkron, only the first value of a repeated parameter is used. */
export type Query = Readonly<Record<string, unknown>>;
