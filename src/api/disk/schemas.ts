/** The schema of a server's disk usage. This file must not import Node code. */
import { integer, listOf, object, orNull, text, type ValueOf } from '../../base/json/shape.ts';

const JOB_DISK_USAGE = object(
  {
    name: orNull(text('null for a deleted job whose data is still being removed')),
    bytes: integer('the sum of the following estimates'),
    run_bytes: integer('waiting and finished runs with their small payloads, and the job itself'),
    payload_bytes: integer('large payloads'),
    schedule_bytes: integer('queue schedules and schedule outcomes'),
    output_bytes: integer('output stored on this server'),
  },
  'JobDiskUsage',
);
export type JobDiskUsage = ValueOf<typeof JOB_DISK_USAGE>;

export const DISK_USAGE = object(
  {
    server: text('the responding server'),
    free_bytes: integer('free space on the disk of its data directory'),
    remaining_seconds: orNull(integer('time until only `min-free-mib` is free; null unless the disk is filling up')),
    parts: listOf(
      object({
        name: text('`log`, `state`, `output`, `results`, `kept`, `reserve` or `other`'),
        bytes: integer('the size of its files'),
      }),
    ),
    jobs: listOf(JOB_DISK_USAGE),
  },
  'DiskUsage',
);
export type DiskUsage = ValueOf<typeof DISK_USAGE>;
