/** Every kind in the table of problems reaches every view. `deploy/alerts.test.ts` covers the alerts, and `page/` the overview. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Cluster } from '../../../src/api/cluster/schemas.ts';
import { GO_LIVE_RULES } from '../../../src/api/doctor/go-live-rules.ts';
import { jobChecks, warningsOf } from '../../../src/api/health-checks.ts';
import type { AttentionItem } from '../../../src/api/problems/schemas.ts';
import type { JobProblem } from '../../../src/api/problems/select.ts';
import type { ServerBackend } from '../../../src/api/server-backend.ts';
import { refreshAttentionMetrics, refreshProblemMetrics } from '../../../src/monitoring/telemetry/attention-metrics.ts';
import { createPromMetrics } from '../../../src/base/metrics/prom-metrics.ts';
import { describeProblems } from '../../../src/cli/commands/cluster/membership.ts';
import { attentionText } from '../../../src/cli/commands/run/attention-text.ts';
import { ATTENTION_KINDS } from '../../../src/jobs/attention.ts';
import { PROBLEM_KINDS } from '../../../src/jobs/problems/cluster-kinds.ts';
import { definitionOf, nextCommand, PROBLEM_TABLE } from '../../../src/jobs/problems/problems.ts';
import { commandTree } from '../../helpers/command-tree.ts';
import { projectRoot } from '../../helpers/project-root.ts';
import { test } from '../../helpers/slow.ts';
import { factsOf } from '../doctor/cluster-facts.ts';
import { workflowFixture } from '../workflow-fixture.ts';

test('every job problem appears in run failures, health, doctor and the metrics', async () => {
  const metrics = createPromMetrics();
  for (const kind of ATTENTION_KINDS) {
    const { title, remedy } = definitionOf(kind);
    const problems = [{ kind, count: 3, sinceMs: 0, job: { name: 'mail' } } as JobProblem];
    const item = {
      kind,
      job: 'mail',
      summary: 'a summary',
      cause: '',
      since: '2026-01-01',
      run: 'r1',
    } as AttentionItem;
    const survey = async () => ({ problems, watched: [], jobs: [], index: 1 });

    await refreshAttentionMetrics({ attention: { survey }, metrics, isLeader: () => true, queuesMax: 1 });
    const [finding] = GO_LIVE_RULES.problems(factsOf({}, { jobProblems: [{ kind, name: 'mail' }] }));

    assertHas(
      attentionText({ items: [item], total: 1, jobs: 1, acknowledged: 0 }, new Set(), 0),
      item.summary,
      nextCommand(item),
    );
    assertHas(warningsOf(jobChecks(1, [kind])).join(), title);
    assertHas(`${finding?.status} ${finding?.detail} ${finding?.advice}`, `ok ${title}: mail`, remedy);
    assertHas(await metrics.text(), `carillon_job_attention{job_name="mail",kind="${kind}"} 3`);
  }
});

test('every cluster problem appears in health, cluster status, doctor and the metrics, and fails no check', async () => {
  const { cluster, ok } = await workflowFixture({ idle: {} });
  const { clusterProblems } = cluster.context.backend as ServerBackend;
  const metrics = createPromMetrics();
  for (const [kind, { title, remedy }] of Object.entries(PROBLEM_KINDS)) {
    clusterProblems.replace([{ kind, subject: 'private', text: 'a private detail' }]);
    const problems: Cluster['problems'] = clusterProblems.list();

    const health = JSON.stringify(await ok('GET', '/health'));
    refreshProblemMetrics({ metrics, isLeader: () => true }, clusterProblems.list());
    const [finding] = GO_LIVE_RULES.problems(factsOf({}, { cluster: { problems } }));

    assertHas(health, '"status":"healthy"', title);
    assert.doesNotMatch(health, /private/, 'health needs no token');
    assertHas(describeProblems(problems), 'a private detail', remedy);
    assertHas(`${finding?.status} ${finding?.detail} ${finding?.advice}`, `ok ${title}: a private detail`, remedy);
    assertHas(await metrics.text(), `carillon_cluster_problem{kind="${kind}",subject="private"} 1`);
  }

  refreshProblemMetrics({ metrics, isLeader: () => false }, clusterProblems.list());
  assert.doesNotMatch(await metrics.text(), /carillon_cluster_problem\{/);
});

test('every kind is in the reference, and its next command exists', { slow: true }, async () => {
  const program = await commandTree();
  const reference = readFileSync(join(projectRoot(), 'docs/reference/problems.md'), 'utf8');
  for (const [kind, { command, remedy }] of PROBLEM_TABLE) {
    assertHas(reference, `\`${kind}\``, remedy);
    let parent = program;
    for (const word of command.replace(/ [A-Z-].*/, '').split(' '))
      parent =
        parent.commands.find((child) => [child.name(), ...child.aliases()].includes(word)) ?? assert.fail(command);
  }
});

function assertHas(text: string, ...parts: readonly string[]): void {
  for (const part of parts) assert.ok(text.includes(part), `"${part}" is missing from: ${text}`);
}
