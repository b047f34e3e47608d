/** A notification's `happening` is its event type, such as `started` or `failed`. */
import type { NotificationSettings } from '../../src/messages/config.ts';
import type { IncidentChange, IncidentReport } from '../../src/messages/incidents/report.ts';
import type { JobNotification } from '../../src/messages/notification.ts';
import { incidentNotification } from '../../src/messages/render.ts';

/** Settings with all notifications disabled. */
export const NO_NOTIFICATIONS: NotificationSettings = {
  publicUrl: '',
  webhookSecret: '',
  mailHost: '',
  mailPort: 25,
  mailUsername: '',
  mailPassword: '',
  mailFrom: 'carillon@example.org',
  mailPayload: '',
  mailSubjectPrefix: '',
  webhookEndpoint: '',
  webhookPayload: '',
  webhookHeaders: '',
  preWebhookEndpoint: '',
  preWebhookPayload: '',
  preWebhookHeaders: '',
  cronitorEndpoint: '',
};

/** `backup` has failed at 03:00 in Berlin. */
export function sampleNotification(
  change: Partial<JobNotification> = {},
  job: Partial<JobNotification['job']> = {},
): JobNotification {
  return {
    id: 'm-17',
    happening: 'failed',
    atMs: Date.parse('2026-12-24T02:00:12Z'),
    mayBeRepeated: false,
    job: {
      name: 'backup',
      displayName: '',
      owner: 'Ann',
      ownerEmail: 'ann@example.org',
      labels: { env: 'prod' },
      zone: 'Europe/Berlin',
      nextMs: Date.parse('2026-12-25T02:00:00Z'),
      notify: null,
      ...job,
    },
    nominalMs: Date.parse('2026-12-24T02:00:00Z'),
    run: {
      id: 'r1',
      state: change.happening === 'started' ? 'running' : 'failed',
      scheduledAtMs: Date.parse('2026-12-24T02:00:00Z'),
      startedMs: Date.parse('2026-12-24T02:00:00Z'),
      finishedMs: Date.parse('2026-12-24T02:00:12Z'),
      node: 'a1',
      exitCode: 3,
      output: 'copying\ndisk full\n',
      attempts: 3,
      nodes: ['a1'],
    },
    reason: 'exit code 3',
    failures: 2,
    lastSuccessMs: Date.parse('2026-12-22T02:00:10Z'),
    heldBack: 0,
    ...change,
  };
}

/** By default, each change is a database outage that has failed 300 jobs since 03:05 in Berlin. */
export function sampleReport(
  changes: readonly Partial<IncidentChange>[],
  report: Partial<IncidentReport> = {},
): JobNotification {
  const outage: IncidentChange = {
    ...{ key: 'error 1f', kind: 'failed-run', change: 'opened', jobs: 300, count: 1_180, zone: 'Europe/Berlin' },
    sinceMs: Date.parse('2026-12-24T02:05:00Z'),
    summary: 'the latest run failed',
    cause: 'db1: connection refused',
    names: Array.from({ length: 50 }, (_, index) => `report-${index + 1}`),
  };
  const rest = { id: 'i-1', atMs: outage.sinceMs + 60_000, omitted: { open: 0, resolved: 0 }, open: 1, ...report };
  return incidentNotification({ ...rest, changes: changes.map((change) => ({ ...outage, ...change })) }, false);
}
