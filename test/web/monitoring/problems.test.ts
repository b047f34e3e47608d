import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { AttentionItem } from '../../../src/api/problems/schemas.ts';
import { groupByJob, repairPath, summarizeProblems } from '../../../web/monitoring/problems.ts';

test('each problem links to the page where it can be fixed', () => {
  const problem = { job: 'mail', run: 'r1' };

  assert.equal(repairPath({ ...problem, kind: 'failing-attempts' }), '/queues/mail?state=retrying');
  assert.equal(repairPath({ ...problem, kind: 'unretried-failures' }), '/queues/mail?state=failed');
  assert.equal(repairPath({ ...problem, kind: 'unattended-backlog' }), '/queues/mail');
  assert.equal(repairPath({ ...problem, kind: 'failed-workflow', workflow: 'w1' }), '/workflows/w1');
  assert.equal(repairPath({ ...problem, kind: 'failed-run' }), '/jobs/mail/runs/r1');
  assert.equal(repairPath({ ...problem, kind: 'failed-run', run: null }), '/jobs/mail');
  assert.equal(repairPath({ ...problem, kind: 'missed' }), '/jobs/mail');
});

test('the problem summary also mentions jobs whose problems are acknowledged', () => {
  assert.equal(summarizeProblems({ jobs: 0, acknowledged: 0 }), undefined);
  assert.equal(summarizeProblems({ jobs: 0, acknowledged: 1 }), 'One job has an acknowledged problem.');
  assert.equal(
    summarizeProblems({ jobs: 1_200, acknowledged: 2 }),
    '1,200 jobs need attention. Two more are acknowledged.',
  );
});

const problemOf = (job: string, kind: AttentionItem['kind'], count: number) => ({ job, kind, count }) as AttentionItem;

test('outages rank first, and then many failures above one', () => {
  const items = [
    problemOf('mail', 'failing-attempts', 5),
    problemOf('backup', 'failed-run', 1),
    problemOf('charge', 'unretried-failures', 600),
    problemOf('deploy', 'pending-approval', 2),
  ];

  assert.deepEqual(
    groupByJob(items).map(([{ job }]) => job),
    ['mail', 'charge', 'backup', 'deploy'],
  );
});
