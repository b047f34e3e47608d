/** Formats a backup's contents and the list of backups, as text and as JSON. */
import type { BackupContents } from '../../../backup/backup-file.ts';
import { counted } from '../../../base/text/counted.ts';
import { writeInstant } from '../../../jobs/schedule/time/instant.ts';
import { relativeTime, table } from '../common/output.ts';
import { printProgress } from '../common/terminal.ts';

export function contentsText(
  { head, counts, missing, scheduledQueues }: BackupContents,
  { showsLevel = false } = {},
): string {
  if (head === undefined) return '';
  const { jobs, runs, limits, pauses, tokens, secrets, outputs, missingOutputs } = counts;
  const rest = { 'shared limit': limits, pause: pauses, token: tokens, secret: secrets };
  const contained = [
    counted(jobs, 'job'),
    ...(head.isJobsOnly ? [] : [counted(runs, 'run')]),
    ...Object.entries(rest).flatMap(([noun, count]) => (count === 0 ? [] : [counted(count, noun)])),
  ];
  const more = missingOutputs > missing.length ? ` and ${missingOutputs - missing.length} more` : '';
  const rows = [
    ['cluster', `${head.cluster} (${head.uuid})`],
    ['time', relativeTime(writeInstant(head.loggedMs), Date.now())],
    ['entry', `${head.index}${showsLevel ? `, at feature level ${head.featureLevel}` : ''}`],
    ['written by', `carillon ${head.version}`],
    ['holds', `${contained.join(', ')}${head.isJobsOnly ? '; jobs only' : ''}`],
    ...(head.isJobsOnly ? [] : [['outputs', head.hasOutputs ? counted(outputs, 'long output') : OUTPUTS_OMITTED]]),
    ...(head.isJobsOnly && scheduledQueues > 0 ? [['omits', omittedSchedules(scheduledQueues)]] : []),
    ...(missingOutputs > 0
      ? [['not found', `${counted(missingOutputs, 'output')}: ${missing.join(', ')}${more}`]]
      : []),
  ];
  const width = Math.max(...rows.map(([name = '']) => name.length));
  return rows.map(([name = '', text]) => `${name.padEnd(width)}  ${text}\n`).join('');
}

export function omittedSchedules(queues: number): string {
  return `the schedules of ${counted(queues, 'queue')}: only a full backup contains them`;
}

const OUTPUTS_OMITTED =
  'the last 4 KiB of each; carillon backup --outputs includes the full output, which can be read from the file';

export function jobsText({ jobs }: BackupContents): string {
  if (jobs === undefined) return '';
  const rows = jobs.map(({ name, schedule, zone, isDisabled }) => [name, schedule, zone, isDisabled ? 'disabled' : '']);
  return `\n${table(['NAME', 'SCHEDULE', 'ZONE', ''], rows, 'no jobs')}`;
}

export interface ListedBackup {
  readonly file: string;
  readonly cluster: string;
  /** Null if the file cannot be read. */
  readonly uuid: string | null;
  readonly atMs: number;
  readonly bytes: number;
}

/** Shows UUIDs if names alone do not tell the clusters apart. */
export function listText(found: readonly ListedBackup[], place: string): string {
  const uuids = new Map(found.map(({ cluster, uuid }) => [cluster, uuid]));
  const showsUuids = found.some(({ cluster, uuid }) => uuids.get(cluster) !== uuid);
  const rows = found.map(({ file, cluster, uuid, atMs, bytes }) => [
    cluster,
    ...(showsUuids ? [uuid ?? 'unreadable'] : []),
    relativeTime(writeInstant(atMs), Date.now()),
    megabytes(bytes),
    file,
  ]);
  return table(['CLUSTER', ...(showsUuids ? ['UUID'] : []), 'MADE', 'SIZE', 'FILE'], rows, `no backups in ${place}`);
}

export function contentsJson(contents: BackupContents, more: object = {}): object {
  const { head, jobs, missing } = contents;
  const { missingOutputs, ...counts } = contents.counts;
  return {
    ...more,
    cluster: head?.cluster,
    cluster_uuid: head?.uuid,
    time: writeInstant(head?.loggedMs ?? 0),
    index: head?.index,
    feature_level: head?.featureLevel,
    version: head?.version,
    jobs_only: head?.isJobsOnly,
    has_outputs: head?.hasOutputs,
    counts: { ...counts, missing_outputs: missingOutputs },
    ...(missing.length === 0 ? {} : { missing }),
    ...(jobs && {
      jobs: jobs.map(({ name, schedule, zone, isDisabled }) => ({ name, schedule, zone, disabled: isDisabled })),
    }),
  };
}

const SHOWN_EVERY_MS = 200;

export class Progress {
  bytes = 0;
  readonly #isShown: boolean;
  #shownMs = 0;

  constructor(isShown: boolean) {
    this.#isShown = isShown;
  }

  show(rows: number): void {
    if (!this.#isShown || performance.now() - this.#shownMs < SHOWN_EVERY_MS) return;
    this.#shownMs = performance.now();
    printProgress(`${counted(rows, 'row')}, ${megabytes(this.bytes)} `);
  }

  end(): void {
    if (this.#shownMs > 0) printProgress('');
  }
}

function megabytes(bytes: number): string {
  return `${(bytes / 1e6).toFixed(1)} MB`;
}
