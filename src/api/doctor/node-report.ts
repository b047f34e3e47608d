/** A node's report for `carillon doctor`. Other versions read it, so new fields must be optional. */

import type { ForeignBackups } from '../../backup/foreign-backups.ts';
import type { DamageReport } from '../../store/damage.ts';
import type { DueExpiry } from '../expiry/expiry.ts';

export interface NodeReport extends Partial<Outlook> {
  /** The same for all nodes that share a kernel, including those in containers. Null if the system does not tell. */
  readonly machine: string | null;
  readonly http: Protection;
  readonly nats: Protection;
  /** The number of addresses in `nats-url`; 0 without an external NATS. */
  readonly natsUrls: number;
  /** The `encryption` setting of a node that has the cluster key and uses the built-in NATS without own certificates. */
  readonly encryption?: string;
  /** Whether jobs or their output processors can run here as the node's own user. */
  readonly sharesUser?: boolean;
  /** Absent on agents. */
  readonly server?: ServerReport;
}

/** `readNodeReport` does not validate these fields; their rules skip invalid values. */
export interface Outlook {
  readonly expiring: readonly DueExpiry[];
  /** The time until disk space is low: 0 if it already is, and null if that is not in sight. */
  readonly diskRemainingSeconds: number | null;
}

/** `local`: only loopback addresses are used, or none at all. */
export type Protection = 'local' | 'tls' | 'plain';

export interface ServerReport {
  readonly requiresToken: boolean;
  /** For the `doctor` of a 0.17 server, which would otherwise report a mismatch during an upgrade. */
  readonly literalPayloads?: true;
  /** The median duration of a synced write to the data directory. Null if the write failed. */
  readonly syncMs: number | null;
  /** A hash of the notification rules and channel names. Null if the server has no channel and sends no email. */
  readonly notifications: string | null;
  /** The links in its notifications lead to a loopback address. */
  readonly hasLoopbackLinks?: boolean;
  /** The latest damage to each part of the data directory, until a day after it was found and at least until it is healed. */
  readonly damage?: readonly DamageReport[];
  /** Null without `backup-dir`. */
  readonly backups: BackupReport | null;
}

export interface BackupReport {
  /** A hash of `backup-dir`. */
  readonly location: string;
  readonly everyMs: number;
  /** The age of the cluster's newest backup that this server sees there, or why there is no such age. */
  readonly ageMs: number | 'none' | 'unreadable' | 'timeout';
  readonly foreign?: ForeignBackups;
  /** Why the location or its newest file cannot be read. */
  readonly readError?: string;
  /** Why the latest scheduled backup failed, or null if it has not. Only the leader reports this. */
  readonly failure?: string | null;
}

/** Returns undefined for an invalid report. Agents are not trusted, and without a cluster key anyone on NATS can send one. */
export function readNodeReport(value: unknown, isServer: boolean): NodeReport | undefined {
  const { machine, http, nats, natsUrls, server } = fieldsOf(value);
  const isValid =
    (machine === null || typeof machine === 'string') &&
    [http, nats].every((protection) => protection === 'local' || protection === 'tls' || protection === 'plain') &&
    Number.isInteger(natsUrls) &&
    (server === undefined || (isServer && isServerReport(server)));
  return isValid ? (value as NodeReport) : undefined;
}

function isServerReport(value: unknown): boolean {
  const { requiresToken, syncMs, notifications, backups } = fieldsOf(value);
  const { location, everyMs, ageMs, foreign, readError, failure } = fieldsOf(backups);
  const { text, advice } = fieldsOf(foreign);
  const isAge = Number.isFinite(ageMs) || ageMs === 'none' || ageMs === 'unreadable' || ageMs === 'timeout';
  return (
    typeof requiresToken === 'boolean' &&
    (syncMs === null || Number.isFinite(syncMs)) &&
    (notifications === null || typeof notifications === 'string') &&
    (foreign === undefined || (typeof text === 'string' && typeof advice === 'string')) &&
    [readError, failure].every((error) => typeof (error ?? '') === 'string') &&
    (backups === null || (typeof location === 'string' && Number.isFinite(everyMs) && isAge))
  );
}

function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return Object(value);
}
