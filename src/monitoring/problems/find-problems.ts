/** Splits the findings of `carillon doctor` and the health checks into single problems. It has no thresholds of its own. */

import { damageFinding } from '../../api/doctor/damage-rule.ts';
import { checkTimeAhead } from '../../api/doctor/go-live-rules.ts';
import type { Outlook } from '../../api/doctor/node-report.ts';
import { SPACE_ADVICE } from '../../api/doctor/outlook-rules.ts';
import { LINK_ADVICE } from '../../api/doctor/survival-rules.ts';
import { EXPIRY_KINDS, expiryText, readDueExpiries } from '../../api/expiry/expiry.ts';
import type { ArchiveStatus } from '../../backup/archive/archiver.ts';
import type { ForeignBackups } from '../../backup/foreign-backups.ts';
import { type LinkReport, readLinkReport } from '../../cluster/discovery/link-report.ts';
import type { ProblemKind, ProblemName } from '../../jobs/problems/cluster-events.ts';
import { UNREACHABLE_ADVICE } from '../../jobs/problems/cluster-kinds.ts';
import { MAIL_SERVER, type ReceiverOutcome } from '../../messages/receiver-outcomes.ts';
import { type ClusterShortage, shortageText } from '../../scheduler/state/model/meta-fields.ts';
import type { ProblemNote } from '../../scheduler/state/model/notification-rows.ts';
import { type DamageReport, isDamageReport } from '../../store/damage.ts';
import { type ArchiveReport, archiveFindings, isArchiveProblemGone } from './archive-problems.ts';
import type { ReceiverFacts } from './refusing-receivers.ts';

/** What a server knows about itself without any I/O. Other versions read it; an absent field is unknown. */
export interface BriefReport extends Partial<Outlook> {
  readonly damage?: readonly DamageReport[];
  readonly archive?: ArchiveReport;
  readonly quorum?: QuorumStanding;
  readonly receivers?: readonly ReceiverOutcome[];
  /** Also absent with an external NATS. */
  readonly links?: LinkReport | undefined;
}

/** `lost`: the server has no leader, and would report that. `reported`: it has done so. */
export type QuorumStanding = 'led' | 'lost' | 'reported' | 'silent';

export interface WatchedServer {
  readonly name: string;
  readonly alive: boolean | null;
  readonly reply: { readonly report: BriefReport; readonly aheadMs: number } | undefined;
}

export interface WatchedFacts {
  readonly servers: readonly WatchedServer[];
  /** The names of the lost agents that jobs need; undefined if they could not be read. */
  readonly neededAgents: readonly string[] | undefined;
  readonly receivers: ReceiverFacts;
  readonly shortage: ClusterShortage | undefined;
  /** How far logged time is ahead of this server's clock. */
  readonly loggedAheadMs: number;
  /** Describes the backups that something else has recently deleted. */
  readonly backupLoss?: string | undefined;
  /** Null if the latest scheduled backup is good or none is scheduled; undefined until this leader knows. */
  readonly backupFailure: string | null | undefined;
  /** Undefined until this leader knows. */
  readonly foreignBackups: ForeignBackups | null | undefined;
  /** Null if this leader lacks `backup-continuous`. */
  readonly archive: ArchiveStatus | null;
  /** Servers forget the use of a token when they restart, so their reports cannot end its problem. */
  readonly mayBeInUse: (token: string) => boolean;
}

export interface Finding extends ProblemNote {
  readonly text: string;
  /** It has come and gone, and is a problem only until its `occurrence` has been notified. */
  readonly isOver?: boolean;
}

export const TEXT_MAX = 500;

export function findProblems(facts: WatchedFacts): readonly Finding[] {
  return [
    ...clusterFindings(facts),
    ...archiveFindings(facts),
    ...facts.servers.flatMap((server) => [...serverFindings(server, facts)]),
    ...receiverFindings(facts),
    ...agentFindings(facts),
  ].map((found) => ({ ...found, subject: found.subject.slice(0, TEXT_MAX), text: found.text.slice(0, TEXT_MAX) }));
}

function* clusterFindings({
  servers,
  shortage,
  loggedAheadMs,
  backupLoss,
  backupFailure,
  foreignBackups,
}: WatchedFacts): Generator<Finding> {
  if (shortage !== undefined) {
    const text = `disk space is low, so new jobs and runs are refused with 507 (free: ${shortageText(shortage)})`;
    yield { kind: 'storage-low', subject: '', text, advice: SPACE_ADVICE };
  }
  yield* linkFindings(servers);
  const clocks = servers.flatMap(({ reply }) => reply ?? []);
  for (const { detail, advice } of checkTimeAhead(loggedAheadMs, clocks))
    yield { kind: 'stalled-clock', subject: '', text: detail, advice: advice ?? '' };
  if (foreignBackups?.isProblem === true)
    yield { kind: 'foreign-backups', subject: '', text: foreignBackups.text, advice: foreignBackups.advice };
  if (backupLoss !== undefined) {
    const advice =
      'Find what deleted them, and put back any copies. Run carillon backup list to see what can still be restored. This problem ends after an hour.';
    yield { kind: 'failed-backup', subject: 'deleted', text: backupLoss, advice };
  }
  if (typeof backupFailure === 'string')
    yield {
      kind: 'failed-backup',
      subject: '',
      text: backupFailure,
      advice: 'Fix the cause. The leader keeps trying.',
    };
}

function* agentFindings({ neededAgents = [] }: WatchedFacts): Generator<Finding> {
  for (const name of neededAgents) {
    const advice = `${UNREACHABLE_ADVICE} If it is gone for good, run carillon node drain ${name}.`;
    yield { kind: 'agent-down', subject: name, text: `agent ${name} is unreachable, and jobs need it`, advice };
  }
}

function* receiverFindings({ receivers }: WatchedFacts): Generator<Finding> {
  for (const { name, status } of receivers.refusing) {
    const receiver = name === MAIL_SERVER ? 'the SMTP server' : `receiver ${name}`;
    const text = `${receiver} accepts no notifications${status === undefined ? '' : ` (status ${status})`}`;
    yield { kind: 'refusing-receiver', subject: name, text, advice: 'Fix it, then run carillon notification test.' };
  }
}

/** One firewall rule or certificate breaks several links, so they are one problem. `server-down` covers a server's links. */
function* linkFindings(servers: readonly WatchedServer[]): Generator<Finding> {
  const running = servers.filter(({ alive, reply }) => alive === true && reply !== undefined);
  const broken = running.flatMap(({ name: from, reply }) =>
    (readLinkReport(reply?.report.links)?.problems ?? [])
      .filter(({ to }) => running.some(({ name }) => name === to))
      .map((problem) => ({ ...problem, ends: [from, problem.to].sort().join(' and ') })),
  );
  const first = broken.find(({ cause }) => cause !== 'route') ?? broken[0];
  if (first === undefined) return;
  const pairs = [...new Set(broken.map(({ ends }) => `between ${ends}`))].join(', ');
  const text = `there is no link ${pairs}, so the loss of a server may interrupt jobs (${first.detail})`;
  yield { kind: 'broken-link', subject: '', text, advice: LINK_ADVICE[first.cause] };
}

function hasAllLinks({ reply }: WatchedServer): boolean {
  const { problems = [], isPending = false } = readLinkReport(reply?.report.links) ?? {};
  return reply !== undefined && problems.length === 0 && !isPending;
}

function* serverFindings({ name, alive, reply }: WatchedServer, { shortage }: WatchedFacts): Generator<Finding> {
  if (alive === false) {
    const advice = `${UNREACHABLE_ADVICE} If its data is lost, run carillon cluster replace ${name}.`;
    yield { kind: 'server-down', subject: name, text: `server ${name} is unreachable`, advice };
  }
  yield* damageFindings(name, [reply?.report.damage].flat().filter(isDamageReport));
  // `storage-low` already lists the servers.
  if (reply?.report.diskRemainingSeconds === 0 && shortage === undefined)
    yield { kind: 'low-disk', subject: name, text: `disk space is low on ${name}`, advice: SPACE_ADVICE };
  for (const expiry of readDueExpiries(reply?.report.expiring)) {
    const words = { text: expiryText(expiry), advice: EXPIRY_KINDS[expiry.kind].advice };
    if (expiry.kind === 'token') yield { kind: 'token-expiry', subject: expiry.name, ...words };
    else yield { kind: 'expiry', subject: `${expiry.kind} ${expiry.name}`, ...words };
  }
}

/** All damaged parts of a server are one problem. */
function* damageFindings(name: string, reports: readonly DamageReport[]): Generator<Finding> {
  const [newest] = reports.toSorted((left, right) => right.foundMs - left.foundMs);
  if (newest === undefined) return;
  const worst = reports.find(({ isHealed }) => !isHealed) ?? newest;
  const { detail: text, advice } = damageFinding(name, worst);
  const occurrence = String(newest.foundMs);
  yield { kind: 'damage', subject: name, text, advice: advice ?? '', occurrence, isOver: worst.isHealed };
}

/** Whether the facts show that a problem without a finding is gone. The problems of a removed server go with it. */
export function isGone({ kind, subject }: ProblemName, facts: WatchedFacts): boolean {
  const own = facts.servers.filter(({ name }) => name === subject);
  const archiveRule = (): boolean => isArchiveProblemGone({ kind, subject }, facts);
  const rules: Readonly<Record<ProblemKind, () => boolean>> = {
    'server-down': () => own.every(({ alive }) => alive === true),
    'no-quorum': () => true,
    'agent-down': () => facts.neededAgents !== undefined,
    'refusing-receiver': () => facts.receivers.hasRecovered(subject),
    'broken-link': () => facts.servers.every(hasAllLinks),
    'low-disk': () => own.every(({ reply }) => reply !== undefined && reply.report.diskRemainingSeconds !== 0),
    'storage-low': () => true,
    'token-expiry': () => !facts.mayBeInUse(subject),
    expiry: () => facts.servers.every(({ reply }) => reply?.report.expiring !== undefined),
    'stalled-clock': () => true,
    'foreign-backups': () => facts.foreignBackups !== undefined,
    'archive-lag': archiveRule,
    'unshared-archive': archiveRule,
    'archive-ahead': archiveRule,
    'damaged-archive': archiveRule,
    'failed-backup': () => facts.backupFailure === null,
    damage: () => own.every(({ reply }) => reply !== undefined),
  };
  return rules[kind]();
}
