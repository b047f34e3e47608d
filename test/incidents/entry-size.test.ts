import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Alert } from '../../src/messages/incidents/alerts.ts';
import { type Plan, planReports } from '../../src/messages/incidents/plan-reports.ts';
import { reportIntents } from '../../src/monitoring/incidents/report-intents.ts';

const ENTRY_BYTES_MAX = 512 * 1_024;
const wide = (length: number, number: number) => String(number).padEnd(length, '語');

for (const readers of ['people', 'programs'] as const)
  test(`the largest update for ${readers} fits a log entry, with three bytes for each character`, () => {
    const alertsOf = (from: number, state: Alert['state'], nowMs: number) =>
      Array.from(
        { length: 60 * 60 },
        (_, at): Alert => ({
          ...{ key: `error ${at % 60}`, variant: `v${at}`, job: wide(100, from + at), kind: 'failed-run', state },
          ...{ cause: wide(200, at), summary: wide(600, at), sinceMs: nowMs, count: 1, zone: 'UTC' },
          ...(state === 'past' && { lastMs: nowMs }),
        }),
      );
    let plan: Pick<Plan, 'tracked' | 'members'> = { tracked: new Map(), members: new Map() };
    const sizes = [0, 5_000, 70_000].flatMap((nowMs) => {
      const later = nowMs > 5_000 ? [...alertsOf(4_000, 'active', nowMs), ...alertsOf(8_000, 'past', nowMs)] : [];
      const next = planReports({
        ...{ nowMs, readers, known: plan.tracked, members: plan.members, queued: [] },
        ...{ alerts: [...alertsOf(0, 'active', 0), ...later], isVisible: () => true, isInMaintenance: () => false },
        ...{ caveatOf: () => undefined, leftoversOf: () => ({ kept: 0, dropped: 0 }), expiredOf: () => ({}) },
      });
      plan = next;
      return [...reportIntents('ops', new Map(), next)].map((intent) => Buffer.byteLength(JSON.stringify(intent)));
    });

    assert.ok(Math.max(...sizes) > ENTRY_BYTES_MAX / 2 && Math.max(...sizes) < ENTRY_BYTES_MAX, String(sizes));
  });
