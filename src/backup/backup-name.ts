/** A backup's file name contains its cluster and time: `carillon-prod-20261221T030000Z.jsonl.gz`. */
import { parseInstant, writeInstant } from '../jobs/instant.ts';

export function backupName(cluster: string, atMs: number): string {
  const time = writeInstant(Math.floor(atMs / 1_000) * 1_000).replace(/[-:]|\.\d+/g, '');
  return `carillon-${cluster}-${time}.jsonl.gz`;
}

const NAME = /^carillon-([a-z0-9_-]+)-(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z\.jsonl\.gz$/;

/** Returns undefined if `name` is not a backup's name. */
export function readBackupName(name: string): { readonly cluster: string; readonly atMs: number } | undefined {
  const [, cluster, year, month, day, hour, minute, second] = NAME.exec(name) ?? [];
  const atMs = parseInstant(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
  return cluster === undefined || atMs === undefined ? undefined : { cluster, atMs };
}
