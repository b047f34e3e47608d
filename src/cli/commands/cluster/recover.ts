/** `carillon cluster recover`: offline recovery from quorum loss, using the data directory of a stopped server. */
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import type { Command } from 'commander';
import { CodedError } from '../../../base/errors.ts';
import { silentLog } from '../../../base/telemetry.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import type { Recovered } from '../../../node/recover-server.ts';
import { formatTime } from '../common/output.ts';
import { fail } from '../common/session.ts';
import { printOut } from '../common/terminal.ts';

interface RecoverFlags {
  readonly dataDir?: string;
  readonly resetClock?: boolean;
  readonly json?: boolean;
}

export function addRecoverCommand(cluster: Command): void {
  cluster
    .command('recover')
    .description('recover from permanent loss of quorum, using the data directory of a surviving server')
    .option('--data-dir <dir>', 'data directory of the surviving server, which must be stopped')
    .option('--reset-clock', "after a clock was ahead: set cluster time back to this machine's, and keep waiting runs")
    .option('--json', 'print the result as JSON')
    .addHelpText(
      'after',
      '\nFirst make sure that the lost servers are not running. Data of an older version is migrated.\n' +
        'Exits with status 125 if recovery fails.\n' +
        '\nExample:\n  carillon cluster recover --data-dir /var/lib/carillon',
    )
    .action(async (flags: RecoverFlags) => {
      try {
        printOut(await recover(flags, cluster.parent?.version() ?? ''));
      } catch (error) {
        fail(error, flags);
      }
    });
}

async function recover({ dataDir, json = false, resetClock = false }: RecoverFlags, version: string): Promise<string> {
  if (dataDir === undefined)
    throw new CodedError('invalid', '--data-dir is required: specify the data directory of the server');
  if (!existsSync(dataDir)) throw new CodedError('invalid', `--data-dir ${dataDir}: there is no such directory`);
  const heldLevel = await heldLevelOfEnvironment();
  const { identity, jobs, loggedMs, woundText, isClockReset } = await recoverDirectory(
    dataDir,
    version,
    heldLevel,
    resetClock,
  );
  const { clusterName, nodeName } = identity;
  if (json) return `${JSON.stringify({ cluster: clusterName, server: nodeName, jobs, as_of: new Date(loggedMs) })}\n`;
  const lost = woundText === null ? '' : `its log was already missing entries: ${woundText}\n`;
  const next = isClockReset
    ? 'schedules from that time on; times that ran early will run again'
    : 'records runs scheduled during the outage as missed (restored)';
  return (
    `recovered cluster ${clusterName} from server ${nodeName}, with ${pluralize(jobs, 'job')} as of ${formatTime(loggedMs)}\n${lost}` +
    `1. start ${nodeName} as usual: it becomes the only server, and ${next}\n` +
    '2. start the other servers with empty data directories, and add each: carillon cluster add NAME\n' +
    '3. restart any agents that kept running during the outage\n' +
    (isClockReset ? '4. check any pause that began while the clock was ahead: its end may have moved back too\n' : '')
  );
}

async function heldLevelOfEnvironment(): Promise<number | undefined> {
  const [{ HOLD_VARIABLE, LEVEL_HOLD, misspelledHolds }, { cleanEnvironment }] = await Promise.all([
    import('../../../startup/settings/level-hold.ts'),
    import('../../../startup/settings/environment.ts'),
  ]);
  const [typo] = misspelledHolds(process.env);
  if (typo !== undefined) throw new CodedError('invalid', `${typo.field} ${typo.message}: use ${HOLD_VARIABLE}`);
  const level = LEVEL_HOLD.read(cleanEnvironment(process.env)[HOLD_VARIABLE] ?? '');
  if (level === undefined) throw new CodedError('invalid', `${HOLD_VARIABLE} must be ${LEVEL_HOLD.allowed}`);
  return level ?? undefined;
}

async function recoverDirectory(
  directory: string,
  version: string,
  heldLevel: number | undefined,
  resetsClock: boolean,
): Promise<Recovered> {
  const [{ recoverServer }, { openSystemDisk }, { KNOWN_LEVEL }, { openZones }, { migrateToRecover }] =
    await Promise.all([
      import('../../../node/recover-server.ts'),
      import('../../../store/system-disk.ts'),
      import('../../../scheduler/state/model/feature-level.ts'),
      import('../../../jobs/schedule/time/system-zones.ts'),
      import('../../../migrations/migrate-directory.ts'),
    ]);
  const disk = await openSystemDisk(directory);
  const mint = (): string => randomBytes(16).toString('hex');
  try {
    const migrated = await migrateToRecover({ disk, log: silentLog }, resetsClock);
    const levels = { knownLevel: KNOWN_LEVEL, heldLevel };
    const time = { nowMs: Date.now(), zones: openZones(), resetsClock };
    return { ...(await recoverServer({ disk, log: silentLog, version, ...levels, ...time, mint })), ...migrated };
  } finally {
    await disk.close();
  }
}
