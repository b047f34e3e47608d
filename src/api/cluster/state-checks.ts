/** Health checks based on the state on disk. They lag by up to one flush, but need no other thread. */
import { pluralize } from '../../base/text/pluralize.ts';
import { parseUid } from '../../jobs/ids.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import { majority } from '../../raft/model/configuration.ts';
import type { RoleStatus } from '../../raft/model/raft-protocol.ts';
import { describeTimeAhead } from '../../scheduler/leader/time-ahead.ts';
import { idIndex } from '../../scheduler/state/cluster/id-index.ts';
import { RESTORING_MESSAGE } from '../../scheduler/state/cluster/restore.ts';
import { shortageText } from '../../scheduler/state/model/meta-fields.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { type DamageReport, damageText } from '../../store/damage.ts';
import { formatFreeSpace, type Shortage } from '../../store/disk-space.ts';
import { type Check, LAGGING } from '../health-checks.ts';
import type { DiskReader } from '../state/disk-reader.ts';

/** Node IDs of the voters, and of the reachable nodes (`heard`). If NATS is down, `heard` is the NATS address. */
export interface Reachability {
  readonly voters: readonly string[];
  readonly heard: ReadonlySet<string> | string;
  /** Whether this server lost log entries (`isWounded`), and which voters did not answer. Null until Raft reports. */
  readonly standing: Pick<RoleStatus, 'isWounded' | 'silentVoters'> | null;
}

export function leaderCheck(reader: DiskReader, leader: string | null, reachability: Reachability): Check {
  if (leader !== null) return { name: 'leader', isOk: true, detail: nameOf(reader, leader) };
  const cause = explainNoLeader(reader, reachability);
  return { name: 'leader', isOk: false, detail: `no leader is known: ${cause}`, cause };
}

/** Warns about unreachable servers, which would otherwise go unnoticed as long as there is a leader. */
export function serversCheck(reader: DiskReader, { voters, heard }: Reachability): Check {
  // If NATS is down, another check reports it.
  const unreachable = typeof heard === 'string' ? [] : voters.filter((voter) => !heard.has(voter));
  const risk =
    voters.length - unreachable.length > majority(voters.length) ? '' : '; if one more server fails, no job fires';
  const detail = unreachable.length === 0 ? '' : `cannot reach ${namesOf(reader, unreachable)}${risk}`;
  return { name: 'servers', isOk: true, detail };
}

/** The detail of the failed leader check, or undefined if there is a leader. */
export function whyNoLeader(checks: readonly Check[]): string | undefined {
  return checks.find(({ name, isOk }) => name === 'leader' && !isOk)?.detail;
}

function explainNoLeader(reader: DiskReader, { voters, heard, standing }: Reachability): string {
  if (typeof heard === 'string') return `NATS at ${heard} does not answer`;
  const unreachable = voters.filter((voter) => !heard.has(voter));
  const needed = majority(voters.length);
  const rule = `it takes ${needed} of ${voters.length} servers to elect a leader`;
  if (voters.length - unreachable.length < needed)
    return `${rule}, and this server cannot reach ${namesOf(reader, unreachable)}`;
  if (standing?.isWounded === true)
    return (
      'the log of this server has lost entries, so it cannot vote until a leader has repaired it; if this affects most ' +
      'servers, restore a full backup, with an empty directory on each server'
    );
  const { silentVoters = [] } = standing ?? {};
  if (voters.length - silentVoters.length >= needed) return 'an election takes about a second';
  return `${rule}, and ${namesOf(reader, silentVoters)} did not answer the last election: look at the log and the disk there`;
}

/** A server that has a hung disk or is far behind still serves reads, but cannot acknowledge writes. */
export function logCheck({ isDiskHanging, isLagging }: Pick<RoleStatus, 'isDiskHanging' | 'isLagging'>): Check {
  const name = 'log';
  if (isDiskHanging)
    return { name, isOk: false, detail: 'log writes to the disk have been stalled for several seconds' };
  return isLagging ? LAGGING : { name, isOk: true, detail: '' };
}

function namesOf(reader: DiskReader, nodes: readonly string[]): string {
  return nodes.map((node) => nameOf(reader, node)).join(', ');
}

function nameOf(reader: DiskReader, node: string): string {
  return reader.get(keys.node(node))?.name ?? node;
}

/** Fails on a server that has just joined or lost its state, and so cannot serve reads yet. */
export function stateCheck(reader: DiskReader, nowMs: number): Check {
  const { appliedIndex = 0, loggedMs = 0, restoring, quarantined, applyFailedMs = 0 } = reader.get(keys.meta) ?? {};
  if (appliedIndex === 0)
    return { name: 'state', isOk: false, detail: 'this server has no state yet: waiting for the leader to send it' };
  const timeAhead = describeTimeAhead(loggedMs - nowMs, "this server's clock");
  const warnings = [
    timeAhead !== undefined && `${timeAhead}: see carillon doctor`,
    restoring !== undefined && RESTORING_MESSAGE,
    quarantined !== undefined &&
      `${pluralize(quarantined, 'job')} quarantined after an internal error: see carillon run failures`,
    nowMs - applyFailedMs < APPLY_FAILURE_SHOWN_MS &&
      `a change was rolled back after an internal error at ${writeInstant(applyFailedMs)}: see the server log`,
  ];
  // The server stays ready: all servers share these warnings, and each remedy needs the API.
  return { name: 'state', isOk: true, detail: warnings.filter(Boolean).join('; ') };
}

const APPLY_FAILURE_SHOWN_MS = 3_600_000;

/** A warning only: a server that cannot rebuild its state yet may be the only one that can serve clients. */
export function damageChecks(reports: readonly DamageReport[]): readonly Check[] {
  // Health needs no token, and a cause can contain a job's name.
  const texts = reports.map((report) => damageText({ ...report, cause: `found at ${writeInstant(report.foundMs)}` }));
  return texts.length === 0 ? [] : [{ name: 'damage', isOk: true, detail: `${texts.join('; ')}; see carillon doctor` }];
}

/** Fails until the leader has opened a session for this start of the node (`boot`); it gets no runs before that. */
export function sessionCheck(
  reader: DiskReader,
  { node, boot }: { readonly node: string; readonly boot: number },
  slots: number,
): Check {
  const name = 'session';
  if (slots === 0) return { name, isOk: true, detail: 'not needed: the node has no slots' };
  const row = reader.get(keys.node(node));
  const isOk = row?.isOpen === true && row.boot === boot;
  return { name, isOk, detail: isOk ? '' : 'the leader has not opened a session for this node since it started' };
}

/**
 * A server that is low on disk space stays ready with a warning, since it can still serve reads and delete jobs. An
 * agent (`reader` is null) only runs jobs, so it fails the check.
 */
export function diskSpaceCheck(reader: DiskReader | null, own: Shortage | null): Check {
  const noted = reader?.get(keys.meta)?.shortage;
  const here = own === null ? [] : [`${formatFreeSpace(own)} free${own.isScarce ? ', no work starts here' : ''}`];
  const there = noted === undefined ? [] : [`the cluster takes no new jobs and runs (free: ${shortageText(noted)})`];
  const isOk = reader !== null || own?.isScarce !== true;
  return { name: 'disk', isOk, detail: [...here, ...there].join('; ') };
}

/** Whether a job was deleted, not merely absent because this server lags. A UID contains its creation log index. */
export function isJobGone(reader: DiskReader, uid: string): boolean {
  const newest = idIndex(reader.get(keys.meta) ?? { appliedIndex: 0 });
  const index = parseUid(uid)?.index ?? Number.POSITIVE_INFINITY;
  return index <= newest && reader.get(keys.job(uid)) === undefined;
}
