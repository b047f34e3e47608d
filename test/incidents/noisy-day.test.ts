/** Whole days of one job's runs, through the rules alone, on a virtual clock. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Random, seededRandom } from '../../src/base/random.ts';
import { DAY_MS, MINUTE_MS } from '../../src/base/time-units.ts';
import { type Plan, planReports } from '../../src/messages/incidents/plan-reports.ts';
import { failureAlerts } from '../../src/monitoring/incidents/failure-alerts.ts';
import { FrequentErrors } from '../../src/monitoring/incidents/frequent-errors.ts';
import type { FailureStreak } from '../../src/scheduler/state/model/incident-rows.ts';
import { streakAfterFailure, streakAfterSuccess } from '../../src/scheduler/state/notifications/failure-streak.ts';
import { pick, SEED } from '../helpers/seed.ts';
import { chance } from '../sim/draw.ts';

type ErrorOf = (random: Random, run: number) => string | false;

const ROUND_MS = 10_000;
const ERRORS = ['invalid address', 'mailbox full', 'unknown template', 'no subject', 'bad encoding', 'too large'];
const STRAY: ErrorOf = (random) => chance(random, 0.01) && pick(random, ERRORS);

const NOISES: readonly (readonly [title: string, intervalMs: number, errorOf: ErrorOf])[] = [
  ["1 % of a busy queue's runs fail with varied errors", 1_000, STRAY],
  ["2 % of a very busy queue's runs fail with one error", 50, (random) => chance(random, 0.02) && 'timeout'],
  ['4 % of the runs fail with one error', 1_000, (random) => chance(random, 0.04) && 'timeout'],
  ['a quarter of the runs fail with one error', 1_000, (random) => chance(random, 0.25) && 'timeout'],
  ["1 % of a minutely job's runs fail with varied errors", MINUTE_MS, STRAY],
  ['every other run fails', MINUTE_MS, (_random, run) => run % 2 === 0 && 'flap'],
  ['half of the runs fail at random', MINUTE_MS, (random) => chance(random, 0.5) && 'flap'],
  ['a job fails for ten minutes out of twenty', MINUTE_MS, (_random, run) => run % 20 < 10 && 'flap'],
  ['every run fails with an error of its own', MINUTE_MS, (_random, run) => `error ${run}`],
];

for (const [title, intervalMs, errorOf] of NOISES)
  test(`people get at most 3 messages a day if ${title}`, () => {
    for (let seed = 0; seed < 3; seed += 1) {
      const messages = messagesOfTwoDays(seededRandom(100 * SEED + seed), intervalMs, errorOf);

      for (const day of messages) assert.ok(day.length >= 1 && day.length <= 3, `seed ${seed}: ${day.join('\n')}`);
    }
  });

function messagesOfTwoDays(random: Random, intervalMs: number, errorOf: ErrorOf) {
  const messages: string[][] = [[], []];
  let plan: Pick<Plan, 'tracked' | 'members'> = { tracked: new Map(), members: new Map() };
  const errors = new FrequentErrors();
  let streak: FailureStreak | undefined;
  for (let [nowMs, ended, inRow] = [0, 0, 0]; nowMs < 2 * DAY_MS; nowMs += ROUND_MS) {
    for (; ended * intervalMs <= nowMs; ended += 1) {
      const error = errorOf(random, ended);
      inRow = error ? inRow + 1 : 0;
      streak = error
        ? streakAfterFailure(streak, {
            error,
            group: error,
            run: '',
            atMs: ended * intervalMs,
            ended: ended + 1,
            inRow,
            isSilenced: false,
          })
        : streak && streakAfterSuccess(streak);
    }
    if (streak === undefined) continue;
    const frequent = errors.find(streak.tallies ?? [], ended, nowMs);
    const facts = {
      nowMs,
      streak,
      frequent,
      isUnresolved: inRow > 0,
      isAcknowledged: false,
      isQueue: intervalMs < MINUTE_MS,
    };
    const alerts = failureAlerts({ ...facts, nextMs: null, lostNode: undefined, workflow: undefined }).map((alert) => ({
      ...alert,
      key: alert.key ?? 'own',
      job: 'work',
      zone: 'UTC',
    }));
    const { reports, ...next } = planReports({
      ...{
        nowMs,
        alerts,
        known: plan.tracked,
        members: plan.members,
        queued: [],
        readers: 'people',
      },
      ...{ isVisible: () => true, isInMaintenance: () => false },
      ...{ caveatOf: () => undefined, leftoversOf: () => ({ kept: 0, dropped: 0 }), expiredOf: () => ({}) },
    });
    plan = next;
    const text = reports.flatMap(({ changes }) => changes.map(({ change, key }) => `${change} ${key}`)).join(', ');
    if (text !== '') messages[Math.floor(nowMs / DAY_MS)]?.push(`${new Date(nowMs).toISOString()} ${text}`);
  }
  return messages;
}
