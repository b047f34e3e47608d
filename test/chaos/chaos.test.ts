/** One fixed seed of `npm run chaos`, which takes about three minutes. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { type ChaosReport, writeReport } from './report.ts';

const MAIN = fileURLToPath(new URL('main.js', import.meta.url));
const FAULTS = [
  'kill-leader',
  'kill-agent',
  'pause-leader',
  'nats-kill',
  'disk-low',
  'latency',
  'narrow-link',
  'half-open',
] as const;
/** Chosen so that the plan includes all these faults and a backup, and no fault can take the target of another. */
const SEED = 3;
const MINUTES = 0.7;

test('accepted work survives faults, limits, slips and restores, through every interface', async (t) => {
  const args = `--seed ${SEED} --minutes ${MINUTES} --faults ${FAULTS} --upgrade-from none --json`.split(' ');

  const { status, stdout, stderr } = spawnSync(process.execPath, [MAIN, ...args], { encoding: 'utf8' });

  assert.notEqual(stdout, '', stderr);
  const report = JSON.parse(stdout) as ChaosReport;
  assert.equal(status, 0, [...report.violations.slice(0, 5), stderr, writeReport(report)].join('\n'));
  t.diagnostic(`exercised: ${report.exercisedRules.join(' ')}`);
  t.diagnostic(JSON.stringify(report.coverage['checked']));
  assert.equal(report.coverage['checked']?.['restores'], 2);
  assert.equal(report.coverage['checked']?.['verified-backups'], 3);
  assert.ok((report.coverage['checked']?.['replayed-hashes'] ?? 0) >= 2);
  for (const fault of FAULTS) {
    await t.test(`the fault ${fault} was injected`, { skip: report.leftOut[fault] }, () => {
      assert.ok(report.faults.some(({ kind, target }) => kind === fault && target !== null));
    });
  }
});
