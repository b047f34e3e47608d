/**
 * The behaviours that stay off until every server supports them, with the feature level that enables each one. Guards
 * refer to these names, never to numbers. A gate lives for one release, so all have the newest level.
 */
export const FEATURES = {
  'converted-backups': [18, 'The CLI converts a backup in data format 1, and the servers refuse unconverted rows'],
  'corrected-defaults': [18, 'One set of defaults, with the previous meaning written into stored jobs'],
  'purged-payloads': [18, 'A restore reuses the payloads of purged runs, and a later purge can delete them'],
  'run-expiry': [18, '`expires_in` bounds every attempt of a run, and the retry of a purged run keeps its expiry'],
  'attempt-details': [18, 'An attempt records its last progress, the snooze limit, and the time of earlier attempts'],
  'queue-actions': [18, "The audit log records a bulk action on a queue's route under that route's operation"],
  'queue-order': [18, 'A scan of waiting runs follows their queue by default, with a cursor that any server can read'],
  'recorded-reasons': [18, "Stored refusals and a restore's pause record their reason, and not only a text"],
  'recorded-errors': [18, "Error groups use the fingerprint in an attempt's result, and count their messages"],
  'run-deletion': [18, 'Finished runs can be deleted, by ID or by selector'],
  'typed-keys': [18, 'Deduplication keys and the keys of queue schedules belong to their run type'],
  'type-controls': [18, 'One run type of a queue can be paused or purged'],
} as const satisfies Record<string, readonly [level: number, summary: string]>;

export type Feature = keyof typeof FEATURES;

export function levelOf(feature: Feature): number {
  return FEATURES[feature][0];
}
