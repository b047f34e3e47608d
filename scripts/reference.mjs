// Generates docs/reference/ from tables in the source: `npm run reference`. test/reference.test.ts checks that the pages are current.
// In those tables, `standard` is a default value, `does` a summary, and `answer` a response.
import { mkdirSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { limitFiles } from './client-limits.mjs';
import { commandsPage } from './reference/commands.mjs';
import { load, root } from './reference/load.mjs';
import { code, page, sentence, table } from './reference/markdown.mjs';
import { operationsPage } from './reference/operations.mjs';
import { alertsFile, problemsPage } from './reference/problems.mjs';
import { responsesPage } from './reference/responses.mjs';

const { API } = await load('api/dispatch');
const { PROBLEMS } = await load('api/problem');
const { METRICS } = await load('base/metrics/metrics');
const { JOB_FILE_SCHEMA } = await load('cli/formats/job-file-schema');
const { NODE_EXITS } = await load('startup/exit-codes');
const { OTHER_EXITS } = await load('cli/exit-codes');
const { MISS_REASONS, SKIP_REASONS } = await load('jobs/fire');
const { FIRE_WORDS } = await load('jobs/runs/describe-outcome');
const { EXECUTORS } = await load('jobs/executor-kinds/executor-kinds');
const { HAPPENINGS } = await load('jobs/happening');
const { CLUSTER_EVENTS } = await load('jobs/problems/cluster-events');
const { RECEIVERS } = await load('messages/receivers/receivers');
const { PROCESSORS: PROCESSOR_KINDS } = await load('jobs/options/processor-kinds');
const { VARIABLES } = await load('jobs/options/templates');
const { effectOn, FIELD_SOURCES, RUN_SOURCES, SOURCE_NAMES } = await load('jobs/field-sources');
const { DOCUMENT_FIELDS, JOB_FIELDS } = await load('jobs/job-fields');
const { REQUIRED } = await load('startup/settings/definition');
const { DATA_DIRECTORY, PROCESSORS, HOST_NAME, SETTINGS, variableOf } = await load('startup/settings/table');
const { publicName } = await load('startup/settings/renamed');

/** Returns the pages by file name. Tests can pass their own table of `operations`. */
export function referencePages(operations = API) {
  return {
    'README.md': page(
      'Reference',
      'For guides, see the [manual](../README.md). These pages are also generated:',
      table(['Page', 'Contents'], INDEX),
      'These pages list rules, limits and exceptions by subject. They are not generated: edit them directly.',
      table(
        ['Page', 'Contents'],
        Object.entries(WRITTEN_PAGES).map(([file, [title, contents]]) => [`[${title}](${file})`, contents]),
      ),
    ),
    'job-fields.md': page(
      'Job fields',
      'A job is a JSON object with these fields. [Jobs](../jobs.md) explains how they work together.',
      table(
        ['Field', 'Type', 'Default', 'Meaning'],
        DOCUMENT_FIELDS.filter(({ isHidden }) => !isHidden).map(({ json, kind, standard, standardText, meaning }) => [
          code(json),
          kind.type,
          standardText ?? formatDefault(standard, kind),
          meaning,
        ]),
      ),
      ...sourceTexts(),
    ),
    'job-file.schema.json': `${JSON.stringify(JOB_FILE_SCHEMA, null, 2)}\n`,
    'executors.md': page(
      'Executors',
      "A job's `executor` determines how it runs, and `executor_config` holds the executor's options. As in Dkron, all options are strings; numbers and booleans are converted.",
      ...Object.entries(EXECUTORS).map(([name, kind]) => executorText(name, kind)),
    ),
    'operations.md': operationsPage(operations),
    'answers.md': responsesPage(operations),
    'outcomes.md': page(
      'Outcomes',
      'A scheduled time is `open` until its run starts, and `ran` afterwards; the attempts of the run show how it ended. If the job did not run, the time is `skipped` or `missed`, with a reason. Consecutive times with the same outcome and reason are stored as one range, and each job keeps its newest 20,000 ranges. Without `max_backlog`, a job with 90,000 waiting runs rejects manual runs and backfills; at 100,000, scheduled runs are `shed`. See [Troubleshooting](../troubleshooting.md#a-job-did-not-run) for fixes.',
      table(
        ['Outcome', 'Reason', 'Meaning'],
        Object.entries({ skipped: SKIP_REASONS, missed: MISS_REASONS }).flatMap(([outcome, reasons]) =>
          reasons.map((reason) => [code(outcome), code(reason), FIRE_WORDS[reason]]),
        ),
      ),
    ),
    'settings.md': page(
      'Node settings',
      'Each setting can be a flag of `carillon dev`, `server` or `agent`, an environment variable, or a key in the settings file (`--config`). Flags take precedence over environment variables, which take precedence over the file. Enclosing quotes and a trailing carriage return are removed from variables, except from `CARILLON_DATA_DIR` and `CARILLON_BACKUP_DIR`.',
      table(
        ['Flag', 'Environment variable', 'Default', 'Allowed', 'Meaning'],
        Object.entries(SETTINGS)
          .filter(([, { isHidden }]) => !isHidden)
          .map(([name, { placeholder, standards, allowed, help, meaning = help }]) => [
            code(`--${publicName(name)} ${placeholder}`.trim()),
            code(variableOf(publicName(name))),
            formatDefaults(standards),
            allowed,
            meaning,
          ]),
      ),
    ),
    'notifications.md': page(
      'Notifications',
      'Receivers are defined in the `--notifications-file`, and processors in the `processors` field of a job. The [notifications guide](../notifications.md) explains both.',
      `## Event types\n\n${meanings('Event type', HAPPENINGS)}`,
      EVENT,
      clusterProblems(),
      `## Variables\n\nIn templates, write them as \`{{.JobName}}\`.\n\n${meanings('Variable', VARIABLES)}`,
      ...Object.entries(RECEIVERS).map(([name, { does: meaning, options }]) =>
        optionsText(`Receiver ${name}`, sentence(meaning), options),
      ),
      ...Object.entries(PROCESSOR_KINDS).map(([name, { meaning, options }]) =>
        optionsText(`Processor ${name}`, sentence(meaning), options),
      ),
    ),
    'metrics.md': page(
      'Metrics',
      '`GET /metrics` serves these in the Prometheus text format. `--job-metrics` and `--queue-metrics` limit the series with a job name. If two threads of a node report the same metric, the `thread` label distinguishes them.',
      table(
        ['Metric', 'Type', 'Labels', 'Meaning', 'What to watch'],
        Object.entries(METRICS).map(([name, { kind, labels, help, advice }]) => [
          code(name),
          kind,
          labels.map(code).join(', '),
          help,
          advice,
        ]),
      ),
    ),
    'problems.md': problemsPage(),
    'alerts.md': page(
      'Alerts',
      '`deploy/alerts.yml` defines these Prometheus alerting rules. See [Monitoring](../monitoring.md#alerts).',
      table(
        ['Alert', 'Severity', 'What to do', 'Runbook'],
        alertRules().map(({ alert, severity, description, runbook }) => [
          code(alert),
          severity,
          description,
          `[${runbook.split('#')[1].replaceAll('-', ' ')}](${runbook.replace('docs/', '../')})`,
        ]),
      ),
    ),
    'exit-codes.md': page(
      'Exit codes',
      `## Nodes\n\nThe last log line has details. Configure your supervisor to restart a node after codes 1 and 7, but not after 2 to 6.\n\n${exitTable([...OTHER_EXITS.node, ...Object.values(NODE_EXITS)])}`,
      `## Client commands\n\n\`carillon job run\`, \`exec\` and \`run wait\` exit with the job's highest exit code across its nodes, or with 128+n if signal n terminated it. After code 125, \`carillon job run\` may still have started the run, so retry with the same \`--request-id\`. These codes apply to all client commands:\n\n${exitTable(OTHER_EXITS.client)}`,
    ),
    'errors.md': page(
      'API errors',
      'Errors are `application/problem+json` documents with one of these codes. Over NATS, the status is in the `Nats-Service-Error-Code` header.',
      table(
        ['Code', 'Status', 'Meaning'],
        Object.entries(PROBLEMS)
          .filter(([, { meaning }]) => meaning !== undefined)
          .map(([name, { status, meaning }]) => [code(name), String(status), meaning]),
      ),
    ),
    'commands.md': commandsPage(),
  };
}

const INDEX = [
  ['[Commands](commands.md)', 'CLI commands and their options'],
  ['[Exit codes](exit-codes.md)', 'exit codes of nodes and CLI commands'],
  ['[Node settings](settings.md)', 'flags, environment variables and settings file keys'],
  ['[Job fields](job-fields.md)', 'types, defaults, and the runs to which each field applies'],
  ['[Job file schema](job-file.schema.json)', 'a JSON schema for editors'],
  ['[Executors](executors.md)', 'the options of each executor'],
  ['[Outcomes](outcomes.md)', 'why a scheduled time was skipped or missed'],
  ['[Notifications](notifications.md)', 'event types, template variables, receivers and processors'],
  ['[API operations](operations.md)', 'HTTP paths, NATS subjects and parameters'],
  ['[API responses](answers.md)', 'response schemas'],
  ['[API errors](errors.md)', 'error codes and HTTP statuses'],
  ['[Metrics](metrics.md)', 'Prometheus metrics and their labels'],
  ['[Problems](problems.md)', 'every kind of job and cluster problem, with its remedy'],
  ['[Alerts](alerts.md)', 'Prometheus alerting rules and runbooks'],
];

/** The pages of the folder that are not generated, with their titles and contents for the index. */
export const WRITTEN_PAGES = {
  'jobs.md': ['Jobs', 'environment variables, reports, deletion, the custom executor protocol, job files'],
  'schedules.md': ['Schedules and calendars', 'cron extensions, calendar entries, CSV and iCalendar files'],
  'queues.md': ['Queues and workers', 'defaults, keys, batches, fan-in, kept failures, purges, leases'],
  'workflows.md': ['Workflows and backfills', 'states, retries, approvals'],
  'joins.md': ['Joins', 'cycles, manual runs, independent parents'],
  'triggers.md': ['Webhook and NATS triggers', 'senders, payloads, JetStream, dropped messages'],
  'limits.md': ['Limits and retention', 'sizes, counts and the `keep_*` fields'],
  'capacity.md': ['Capacity and scaling', 'sizing, the throughput of one cluster, partitioning between clusters'],
  'api.md': ['API conventions', 'headers, stale reads, phases, partial writes, WebSockets'],
  'web-ui.md': ['Web UI', 'markers, keys and actions'],
  'receivers.md': ['Receivers', 'defaults, the incident event, heartbeats, the rules file, delivery order'],
  'incidents.md': ['Incidents', 'how problems are grouped, and when receivers are told'],
  'monitoring.md': ['Monitoring', 'problems, health warnings, links, queue figures'],
  'doctor.md': ['Doctor', 'fault tolerance and go-live checks'],
  'nodes.md': ['Nodes and installations', 'the package, Helm, Compose, restores, quarantine, proxies'],
  'security.md': ['Security', 'token scopes, SSO, secrets, agent identities, TLS, job isolation'],
  'threat-model.md': ['Threat model', 'what each role, job and machine can and cannot do'],
  'imports.md': ['Imports', 'how jobs from cron, Kubernetes and Dkron compare with their source'],
  'lost-or-repeated-work.md': ['How work can be lost or repeated', 'each exception to the guarantees, and its remedy'],
  'dkron.md': ['Differences from Dkron', 'validation and API behaviour'],
};

function clusterProblems() {
  return `## Cluster problems

A rule gets these event types only if \`on\` lists them. Its \`labels\` and \`owner\` apply only to jobs.

${meanings('Event type', CLUSTER_EVENTS)}

The servers check every ten seconds, and for expiry every minute. Agents are checked only for being reachable.

[Problems](problems.md#cluster-problems) lists the kinds.

- **The event** also has \`kind\` and \`problem\`, with \`id\`, \`subject\`, \`since\` and \`advice\`. A problem and its recovery share \`problem.id\`. The NATS subject is \`carillon.<cluster>.events.cluster.<happening>\`; scoped tokens do not get it.
- **Incidents.** \`job.name\` and \`JobName\` identify the problem, as in \`cluster-main-server-down-s2\`, and \`Success\` is \`true\` for the recovery. Use them to open and resolve incidents. Heartbeat monitors get a failure, then a success, and no regular pings.
- **Recovery** is sent once the problem has been gone for 30 seconds. Each time that it returns within a day, this time quadruples, up to an hour. A receiver that was unreachable until then gets only the recovery, which describes the problem.
- **Limit.** At most 20 problems of one kind are reported at a time. Each counts until an hour after its recovery.
- **A lost quorum** is sent by one surviving server, and retried every minute for a day; \`notification list\` does not show it. Each isolated server sends its own. If all servers are down, nothing is sent.
- **While a backup is being restored**, only a lost quorum is reported.`;
}

const EVENT = `## The event

Webhooks and NATS receive this JSON; \`happening\` is the event type. The NATS subject is \`carillon.<cluster>.events.job.<happening>\`.

\`\`\`json
{
  "id": "…", "happening": "failed", "at": "2026-12-24T02:00:12Z", "text": "backup failed: exit code 3",
  "reason": "exit code 3", "link": "https://jobs.example.org/ui/jobs/backup/runs/…",
  "failures": 2, "held_back": 0, "may_be_repeated": false, "scheduled_at": "2026-12-24T02:00:00Z",
  "job": { "name": "backup", "displayname": "", "owner": "", "owner_email": "", "metadata": {}, "next": "2026-12-25T02:00:00Z" },
  "run": { "id": "…", "state": "failed", "started_at": "…", "finished_at": "…", "node_name": "a1", "nodes": ["a1"], "attempts": 3, "exit_code": 3, "output": "disk full\\n" }
}
\`\`\``;

/** Parses `alerts.yml`, which has each of these fields on a line of its own. */
function alertRules() {
  return alertsFile()
    .split(/^ +- (?=alert: )/m)
    .slice(1)
    .map((rule) =>
      Object.fromEntries([...rule.matchAll(/^ *(\w+): "?(.+?)"?$/gm)].map(([, key, value]) => [key, value])),
    );
}

function sourceTexts() {
  const fields = Object.entries(FIELD_SOURCES).map(([key, scope]) => ({ ...scope, name: code(JOB_FIELDS[key].json) }));
  const triggers = fields.filter(({ isTrigger }) => isTrigger).map(({ name }) => name);
  const cells = { applies: 'yes', ignored: 'no', refused: 'refused' };
  const row = (name, scope) => [
    name,
    ...SOURCE_NAMES.map((source) => cells[effectOn(scope, source)]),
    scope.note ?? '',
  ];
  const rows = fields.flatMap(({ name, variant, isTrigger, ...scope }) => {
    if (variant !== undefined) return [row(name, scope), row(`${name} ${variant.label}`, variant)];
    return isTrigger || scope.appliesTo.length === SOURCE_NAMES.length ? [] : [row(name, scope)];
  });
  return [
    '## Which fields apply to which runs',
    `The fields below apply only to some sources of runs; "refused" means that the combination is an error. ${triggers.join(', ')} define the sources. All other fields apply to every run.`,
    table(['Field', ...Object.values(RUN_SOURCES).map(({ title }) => title), 'Note'], rows),
    'Carillon accepts a field that has no effect, and warns:',
    table(
      ['When you', 'About'],
      [
        [
          'save a job',
          'fields that all of its triggers ignore. Manual and enqueued runs count as a trigger only for a queue, or a job without other triggers',
        ],
        [
          'save a queue schedule',
          "the queue's fields for scheduled or enqueued runs that the schedule ignores, unless it sets its own",
        ],
        ['start a backfill', '`concurrency`, if several times will run at once'],
      ],
    ),
  ];
}

function executorText(name, { meaning, options, payload, needs, sameAs }) {
  if (sameAs !== undefined) return `## ${name}\n\nAn alias of [${sameAs}](#${sameAs}).`;
  const packages = needs?.map(code).join(' and ');
  const packageNote =
    needs === undefined ? '' : ` If Carillon is installed with npm, this executor also requires ${packages}.`;
  const inputText = payload === null ? '' : ` A run's payload replaces \`${payload.option}\`.`;
  return optionsText(name, `${sentence(meaning)}${packageNote}${inputText}`, options);
}

function optionsText(title, text, options) {
  const rows = Object.entries(options).map(([option, { type, isNeeded, standard = 'none', meaning }]) => [
    code(option),
    type,
    isNeeded === true ? 'required' : standard,
    meaning,
  ]);
  const shown = rows.length === 0 ? '' : `\n\n${table(['Option', 'Type', 'Default', 'Meaning'], rows)}`;
  return `## ${title}\n\n${text}${shown}`;
}

function meanings(title, words) {
  return table(
    [title, 'Meaning'],
    Object.entries(words).map(([name, meaning]) => [code(name), meaning]),
  );
}

function formatDefault(standard, kind) {
  if (standard === null) return 'none';
  return code(typeof standard === 'string' ? standard || '""' : String(kind.write(standard)));
}

/** `dev`, `server`: `a`; `agent`: none. Omits the commands if they all share one default. */
function formatDefaults(standards) {
  const commandsOf = new Map();
  for (const [command, standard] of Object.entries(standards)) {
    const isDescription = [DATA_DIRECTORY, HOST_NAME, PROCESSORS, REQUIRED].includes(standard);
    const text = standard === '' ? 'none' : isDescription ? standard : code(standard);
    commandsOf.set(text, [...(commandsOf.get(text) ?? []), code(command)]);
  }
  return [...commandsOf]
    .map(([text, commands]) => (commands.length === 3 ? text : `${commands.join(', ')}: ${text}`))
    .join('; ');
}

function exitTable(codes) {
  const hasRemedies = codes.some(({ remedy }) => remedy !== undefined);
  return table(
    ['Code', 'Meaning', ...(hasRemedies ? ['Remedy'] : [])],
    codes.map(({ code: number, meaning, remedy = '' }) => [String(number), meaning, ...(hasRemedies ? [remedy] : [])]),
  );
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const folder = `${root}docs/reference/`;
  writeFileSync(`${root}deploy/alerts.yml`, alertsFile());
  mkdirSync(folder, { recursive: true });
  for (const [name, text] of Object.entries(referencePages())) writeFileSync(folder + name, text);
  for (const [path, text] of Object.entries(limitFiles())) writeFileSync(root + path, text);
}
