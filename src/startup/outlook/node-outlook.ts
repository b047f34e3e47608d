/** Watches for what will stop an unattended node: a disk that fills up, and everything that expires. */
import type { TokenCache } from '../../api/access/token-cache.ts';
import { DiskWatch } from '../../monitoring/outlook/disk-watch.ts';
import { largestJobs } from '../../monitoring/outlook/largest-jobs.ts';
import type { DiskUsage } from '../../api/disk/schemas.ts';
import type { Outlook } from '../../api/doctor/node-report.ts';
import { ExpiryWatch } from '../../monitoring/outlook/expiry-watch.ts';
import { storedExpiries } from '../../monitoring/outlook/stored-expiries.ts';
import { DiskReader } from '../../api/state/disk-reader.ts';
import { messageOf } from '../../base/errors.ts';
import { SystemClock } from '../../base/system-clock.ts';
import type { Log, Metrics, SeriesSets } from '../../base/telemetry.ts';
import type { RunningNode } from '../../node/node.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { Disk } from '../../store/disk.ts';
import { TREND_SAMPLE_MS } from '../../store/disk-trend.ts';
import { keepReserve } from '../../store/system-disk-reserve.ts';
import { DataSize } from '../../store/system-disk-space.ts';
import type { NodeSettings } from '../settings/table.ts';
import { boundedProbe } from './bounded-probe.ts';
import { credentialExpiries, type ServedCertificates } from './credential-expiries.ts';

interface OutlookOptions {
  readonly settings: NodeSettings;
  readonly node: RunningNode;
  readonly disk: Disk;
  readonly directory: string;
  readonly certificates: ServedCertificates;
  /** Absent on an agent. */
  readonly tokens?: TokenCache;
  readonly metrics: Metrics & SeriesSets;
  readonly log: Log;
}

export interface NodeOutlook {
  /** Also updates the metrics. */
  readonly report: () => Promise<Outlook>;
  /** The results of the last polls. */
  readonly latest: () => Outlook;
  readonly diskUsage: () => Promise<DiskUsage>;
  /** Starts polling, and returns a function that stops it. */
  readonly watch: () => () => void;
}

const SHORTAGE_POLL_MS = 2_000;
const RESERVE_POLL_MS = 10_000;
const EXPIRY_POLL_MS = 60_000;
/** A hung disk must not hold up a scrape or a survey, which then gets the previous result. */
const REPORT_MS = 1_000;

export function openOutlook(options: OutlookOptions): NodeOutlook {
  const { settings, node, certificates, tokens, metrics, log } = options;
  const state = node.consensus && new DiskReader(node.consensus.reader);
  const disk = openDiskWatch(options, state);
  const sources = [
    ...credentialExpiries(settings, certificates),
    ...(state && tokens ? storedExpiries(state, tokens) : []),
  ];
  const expiries = new ExpiryWatch({ sources, clock: node.system.clock, metrics, log });
  const clock = new SystemClock({ unref: true });
  let expiring: Outlook['expiring'] = [];
  const refreshExpiries = boundedProbe(
    async () => {
      expiring = await expiries.refresh();
    },
    undefined,
    REPORT_MS,
  );
  const latest = (): Outlook => ({ expiring, diskRemainingSeconds: disk.remainingSeconds });
  return {
    report: () => refreshExpiries().then(latest),
    latest,
    diskUsage: () => disk.usage(),
    watch() {
      let isStopped = false;
      const repeat = async (everyMs: number, poll: () => Promise<void>): Promise<void> => {
        if (isStopped) return;
        // A failing disk stops the node on its next write.
        await poll().catch((error: unknown) => log.debug('the disk could not be checked', { error: messageOf(error) }));
        clock.after(everyMs, () => void repeat(everyMs, poll), SHORTAGE_POLL_MS / 10);
      };
      void repeat(TREND_SAMPLE_MS, () => disk.sample());
      void repeat(SHORTAGE_POLL_MS, () => disk.warn());
      if (state !== null) void repeat(RESERVE_POLL_MS, () => checkReserve(options));
      void repeat(EXPIRY_POLL_MS, refreshExpiries);
      return () => {
        isStopped = true;
      };
    },
  };
}

async function checkReserve({ settings, disk, directory }: OutlookOptions): Promise<void> {
  const minFreeBytes = settings.minFreeMib * 2 ** 20;
  await keepReserve(directory, { ...(await disk.room()), minFreeBytes, uptimeMs: performance.now() });
}

function openDiskWatch(
  { settings, node, disk, directory, metrics, log }: OutlookOptions,
  state: DiskReader | null,
): DiskWatch {
  const { outputStorage } = node.work;
  const size = new DataSize(directory, metrics, log);
  return new DiskWatch({
    ...{ disk, metrics, log, clock: node.system.clock },
    nodeName: settings.nodeName,
    minFreeBytes: settings.minFreeMib * 2 ** 20,
    isLow: () => node.shortage() !== null,
    isRefusing: () => Boolean(state?.get(keys.meta)?.shortage),
    measure: async () => ({
      parts: await size.measure(),
      jobs:
        state && outputStorage
          ? await largestJobs(state, new DiskReader(() => outputStorage), await size.keptOutputs())
          : [],
    }),
  });
}
