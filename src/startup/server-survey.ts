/** A server's part in `carillon doctor`: it tests its disk and backup location on demand, and surveys the others. */

import type { NodeReport, Outlook } from '../api/doctor/node-report.ts';
import type { DoctorPort } from '../api/request.ts';
import { isLoopbackHost } from '../api/transports/http-guard.ts';
import { messageOf } from '../base/errors.ts';
import { sha256Hex } from '../base/hash.ts';
import type { Log } from '../base/telemetry.ts';
import { storedSubscriptions } from '../messages/routing.ts';
import type { NotificationConfig } from '../messages/sender.ts';
import type { DamageReport } from '../store/damage.ts';
import { measureSyncMs } from '../store/system-sync-probe.ts';
import type { BackupFindings, NodeBackups } from './node-backups.ts';
import { basicReport, openServerSurvey, type SurveyMember } from './node-survey.ts';
import { boundedProbe } from './outlook/bounded-probe.ts';
import type { ServerSettings } from './settings/read-settings.ts';

interface ServerSurveyOptions {
  readonly settings: ServerSettings;
  readonly nodeId: string;
  readonly directory: string;
  /** Undefined for `dev`, which has no other nodes. */
  readonly member: SurveyMember | undefined;
  readonly requiresToken: boolean;
  readonly notifications: () => NotificationConfig;
  readonly loadReceivers: () => Promise<void>;
  readonly outlook: () => Promise<Outlook>;
  readonly damage: () => readonly DamageReport[];
  readonly backups: NodeBackups | undefined;
  readonly log: Log;
}

/** Leaves the reply enough time to arrive within the survey. */
const PROBE_MS = 2_000;

export function openDoctorPort(options: ServerSurveyOptions): DoctorPort {
  const { settings, nodeId, directory, member, requiresToken, notifications, log } = options;
  const { backupDir, backupEveryMs: everyMs } = settings;
  const logged =
    <const Value>(what: string, value: Value) =>
    (error: unknown): Value => {
      log.warn(`${what}: ${messageOf(error)}`);
      return value;
    };
  const probeDisk = boundedProbe(
    () => measureSyncMs(directory).catch(logged('a test write to the data directory failed', null)),
    PROBE_MS,
    PROBE_MS,
  );
  const probeBackups = boundedProbe<BackupFindings | undefined>(
    async () =>
      options.backups
        ?.inspect()
        .catch((error: unknown) =>
          logged('backup-dir cannot be read', { ageMs: 'unreadable', readError: messageOf(error) })(error),
        ),
    { ageMs: 'timeout' },
    PROBE_MS,
  );
  const loadReceivers = boundedProbe(() => options.loadReceivers().catch(() => {}), undefined, PROBE_MS);
  const report = async (): Promise<NodeReport> => {
    const [syncMs, found, outlook] = await Promise.all([
      probeDisk(),
      probeBackups(),
      options.outlook(),
      loadReceivers(),
    ]);
    const backups =
      found === undefined ? null : { location: sha256Hex(backupDir.replace(/\/+$/, '')), everyMs, ...found };
    const { publicUrl } = notifications();
    const hasLoopbackLinks = URL.canParse(publicUrl) && isLoopbackHost(new URL(publicUrl).hostname);
    const server = {
      hasLoopbackLinks,
      requiresToken,
      literalPayloads: true as const,
      syncMs,
      backups,
      notifications: fingerprint(notifications()),
    };
    // Even a server without slots runs the output processors of jobs.
    return {
      ...basicReport(settings),
      ...outlook,
      sharesUser: settings.jobUser === '',
      server: { ...server, damage: options.damage() },
    };
  };
  return {
    subscriptions: () => storedSubscriptions(notifications()),
    survey: openServerSurvey(member, nodeId, report),
  };
}

function fingerprint({ rules, receivers, mail }: NotificationConfig): string | null {
  if (mail === null && receivers.size === 0) return null;
  return sha256Hex(JSON.stringify([rules, [...receivers.keys()].sort(), mail !== null]));
}
