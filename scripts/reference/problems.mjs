// Generates the reference page and the alerting rules from the table of problems.
import { readFileSync } from 'node:fs';
import { load, root } from './load.mjs';
import { code, page, table } from './markdown.mjs';

const { sectionFile } = await load('jobs/manual-sections');
const { PROBLEM_KINDS } = await load('jobs/problems/cluster-kinds');
const { JOB_PROBLEM_KINDS } = await load('jobs/problems/job-kinds');
const { nextCommand, PROBLEM_TABLE } = await load('jobs/problems/problems');

const MARKER = '  # The rest of this file is generated from the table of problems by `npm run reference`.\n';

export function problemsPage() {
  return page(
    'Problems',
    'Every kind of problem that Carillon detects. All of them appear in the overview, `carillon health` and `carillon doctor`, and raise an [alert](alerts.md). A problem must last for its hold time before it is [notified](../notifications.md).',
    '## Job problems',
    '`carillon run failures`, `GET /v1/attention` and the metric `carillon_job_attention` also list these. They can be [acknowledged](monitoring.md#acknowledgements).',
    kindsTable(JOB_PROBLEM_KINDS),
    '## Cluster problems',
    'After their hold time, `carillon cluster status`, `GET /v1/cluster` and the metric `carillon_cluster_problem` also list these. Only a leader updates that list, so `no-quorum` appears as a missing leader instead.',
    kindsTable(PROBLEM_KINDS),
  );
}

function kindsTable(kinds) {
  return table(
    ['Kind', 'Reported while', 'Hold time', 'Remedy', 'Alert'],
    Object.entries(kinds).map(([kind, { meaning, afterMs, remedy, command, section, alert }]) => [
      `[${code(kind)}](${sectionFile(section).replace('docs/', '../')})`,
      meaning,
      afterMs === 0 ? 'none' : `${afterMs / 1_000} s`,
      `${remedy} See ${code(`carillon ${command}`)}.`,
      code(alert ?? alertName(kind)),
    ]),
  );
}

/** The text of `deploy/alerts.yml`: its hand-written rules, then one for each kind that they do not cover. */
export function alertsFile() {
  const [written] = readFileSync(`${root}deploy/alerts.yml`, 'utf8').split(MARKER);
  const rules = [...PROBLEM_TABLE].filter(([, { alert }]) => alert === undefined).map(alertRule);
  return `${written.trimEnd()}\n\n${MARKER}  - name: carillon-problems\n    rules:\n${rules.join('\n')}`;
}

function alertName(kind) {
  return `CarillonProblem${kind.replace(/(?:^|-)(.)/g, (_, letter) => letter.toUpperCase())}`;
}

function alertRule([kind, { title, remedy, section, afterMs, severity = 'warning' }]) {
  const [metric, label, name] =
    kind in JOB_PROBLEM_KINDS
      ? ['carillon_job_attention', 'job_name', '$labels.job_name']
      : ['carillon_cluster_problem', 'subject', 'or $labels.subject $labels.cluster_name'];
  // The metric of a cluster problem already includes its hold time.
  const minutes = kind in JOB_PROBLEM_KINDS ? Math.max(1, Math.ceil(afterMs / 60_000)) : 1;
  return `      - alert: ${alertName(kind)}
        expr: max by (job, cluster_name, ${label}) (${metric}{kind="${kind}"} * on (job, instance) group_left (cluster_name) carillon_cluster_info)
        for: ${minutes}m
        labels:
          severity: ${severity}
        annotations:
          summary: ${JSON.stringify(`{{ ${name} }}: ${title}`)}
          description: ${JSON.stringify(`${remedy} See ${code(nextCommand({ kind }))}.`)}
          runbook: ${sectionFile(section)}
`;
}
