// Writes docs/reference/ from the tables of the code: `npm run reference`. test/reference.test.ts holds the pages against it.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath, pathToFileURL } from 'node:url';

const root = fileURLToPath(new URL('..', import.meta.url));
const load = (path) => import(pathToFileURL(`${root}dist/src/${path}.js`).href);

const { API } = await load('api/operations');
const { QUERY_EVERYWHERE } = await load('api/operation-table');
const { meaningOf, openApiDocument } = await load('api/openapi');
const { PROBLEMS } = await load('api/problem');
const { METRICS } = await load('base/metrics');
const { registerClientCommands } = await load('cli/commands/client-commands');
const { NODE_EXITS, OTHER_EXITS } = await load('cli/exit-codes');
const { agentCommand, devCommand, serverCommand } = await load('cli/node/node-commands');
const { MISS_REASONS, SKIP_REASONS } = await load('jobs/fire');
const { FIRE_WORDS } = await load('jobs/outcome-words');
const { EXECUTORS } = await load('jobs/options/executor-kinds');
const { HAPPENINGS } = await load('jobs/happening');
const { RECEIVERS } = await load('messages/receivers/receivers');
const { PROCESSORS: PROCESSOR_KINDS } = await load('jobs/options/processor-kinds');
const { VARIABLES } = await load('jobs/options/message-variables');
const { DOCUMENT_FIELDS } = await load('jobs/job-fields');
const { REQUIRED } = await load('cli/settings/row');
const { DATA_DIRECTORY, PROCESSORS, HOST_NAME, SETTINGS, variableOf } = await load('cli/settings/table');
const { Command } = await import('commander');
const program = new Command('carillon');
await registerClientCommands(program);

/** By file name. `operations` may be another table, for the test. */
export function referencePages(operations = API) {
  const { schemas } = openApiDocument(operations, QUERY_EVERYWHERE, '').components;
  return {
    'job-fields.md': page(
      'Fields of a job',
      'A job is a JSON object with these fields; all but `name` have a default. [Jobs](../jobs.md) says how they work together.',
      table(
        ['Field', 'Type', 'Default', 'Meaning'],
        DOCUMENT_FIELDS.map(({ json, kind, standard, standardText, meaning }) => [
          code(json),
          kind.type,
          standardText ?? standardOf(standard, kind),
          meaning,
        ]),
      ),
    ),
    'executors.md': page(
      'Executors',
      "A job's `executor` says how the job does its work, and `executor_config` holds the options. All options are strings, as in Dkron; numbers and `true` are turned into strings.",
      ...Object.entries(EXECUTORS).map(([name, kind]) => executorText(name, kind)),
    ),
    'operations.md': page(
      'Operations',
      'Each operation answers by HTTP and by NATS, with the same JSON. Over NATS the subject begins with `carillon.<cluster>.api.`, and names, ids and query fields stand in one JSON object. [The API](../api.md) says how both doors behave. The server reads no `Content-Type` and no packed bodies. If an answer does not fit the `max_payload` of NATS, the server shortens it, and `Carillon-Warning` says how; a job, or a list that has pages, is refused with 413 instead. On streams something comes at least every 10 s, if only a comment or a message `waiting`. At most 1,000 clients can read the changes of a server; if half of these places are taken, changes over HTTP end after an hour, and over NATS a plain request for them after a minute. Every server describes its operations at `GET /v1/openapi.json`.',
      ...operations.map(operationText),
      `## Everywhere\n\n${paramTable(QUERY_EVERYWHERE)}`,
    ),
    'answers.md': page(
      'Answers',
      'Times are RFC 3339 in UTC. Later versions may add fields, and a job may lack those that are at their default. `output` holds the last 256,000 bytes of an attempt, then why it failed, such as `exit status 3`; one answer carries 8 MiB of whole outputs, and only the ends of the others. Neighbouring nominal times that were skipped or missed for one reason are one item. The header `Carillon-Replaced` is `true` if a put has replaced a job, `X-Whom` names the node that answered, and `Carillon-Warning` fields that an operation does not read.',
      ...Object.entries(schemas).map(([name, schema]) => `## ${name}\n\n${schemaTable(schema)}`),
    ),
    'outcomes.md': page(
      'Outcomes',
      'Each nominal time of a job is `open` until its run starts, and `ran` from then on: the executions of the run say how it ended. If the job did not run, the time is `skipped` or `missed`, with a reason. Neighbouring times with one outcome and reason are one stretch, of which a job keeps the newest 20,000. If 90,000 runs wait, the cluster refuses runs by hand and backfills; from 100,000 on, scheduled runs are `shed`. [Troubleshooting](../troubleshooting.md#a-job-did-not-run) has remedies.',
      table(
        ['Outcome', 'Reason', 'Meaning'],
        Object.entries({ skipped: SKIP_REASONS, missed: MISS_REASONS }).flatMap(([outcome, reasons]) =>
          reasons.map((reason) => [code(outcome), code(reason), FIRE_WORDS[reason]]),
        ),
      ),
    ),
    'settings.md': page(
      'Settings of a node',
      'Each setting is a flag of `carillon dev`, `server` and `agent`, a variable, and a key in the settings file (`--config`). A flag counts before a variable, a variable before the file.',
      table(
        ['Flag', 'Variable', 'Default', 'Allowed', 'Meaning'],
        Object.entries(SETTINGS).map(([name, { placeholder, standards, allowed, help, meaning = help }]) => [
          code(`--${name} ${placeholder}`.trim()),
          code(variableOf(name)),
          standardsText(standards),
          allowed,
          meaning,
        ]),
      ),
    ),
    'messages.md': page(
      'Messages',
      'Receivers stand in the file that `--messages-file` names, processors in the field `processors` of a job. [Messages](../messages.md) says how both work.',
      `## Happenings\n\n${meanings('Happening', HAPPENINGS)}`,
      EVENT,
      `## Variables\n\nTemplates write them as \`{{.JobName}}\`.\n\n${meanings('Variable', VARIABLES)}`,
      ...Object.entries(RECEIVERS).map(([name, { does: meaning, options }]) =>
        optionsText(`Receiver ${name}`, sentence(meaning), options),
      ),
      ...Object.entries(PROCESSOR_KINDS).map(([name, { meaning, options }]) =>
        optionsText(`Processor ${name}`, sentence(meaning), options),
      ),
    ),
    'metrics.md': page(
      'Metrics',
      '`GET /metrics` gives them as Prometheus text. Metrics have the name of a job as a label only with `--job-metrics`. Where two threads of a node have the same metric, a label `thread` tells them apart.',
      table(
        ['Metric', 'Kind', 'Labels', 'Meaning', 'Watch'],
        Object.entries(METRICS).map(([name, { kind, labels, help, advice }]) => [
          code(name),
          kind,
          labels.map(code).join(', '),
          help,
          advice,
        ]),
      ),
    ),
    'alerts.md': page(
      'Alerts',
      '`deploy/alerts.yml` has these rules for Prometheus; [operations](../operations.md#alerts) says how to load them.',
      table(
        ['Alert', 'Severity', 'What to do', 'Page'],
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
      `## Of a node\n\nThe last log line says more. Let your supervisor restart a node after 1 and 7, but not after 2 to 6.\n\n${exitTable([...OTHER_EXITS.node, ...Object.values(NODE_EXITS)])}`,
      `## Of client commands\n\n\`carillon job run\`, \`exec\` and \`run wait\` end with the highest exit code of the job on all its nodes, and with 128+n if signal n ended it. After 125, \`carillon job run\` may have started the run all the same: repeat it with the same \`--request-id\`. All client commands have these:\n\n${exitTable(OTHER_EXITS.client)}`,
    ),
    'errors.md': page(
      'Errors',
      'The body of an error is `application/problem+json`, with these codes. Over NATS the status stands in the header `Nats-Service-Error-Code`.',
      table(
        ['Code', 'Status', 'Meaning'],
        Object.entries(PROBLEMS)
          .filter(([, { meaning }]) => meaning !== undefined)
          .map(([name, { status, meaning }]) => [code(name), String(status), meaning]),
      ),
    ),
    'commands.md': page('Commands', '`carillon COMMAND --help` says the same.', ...commandTexts()),
  };
}

const EVENT = `## The event

Webhooks and NATS get this JSON. The subject is \`carillon.<cluster>.events.job.<happening>\`.

\`\`\`json
{
  "id": "…", "happening": "failed", "at": "2026-12-24T02:00:12Z", "text": "backup failed: exit code 3",
  "reason": "exit code 3", "link": "https://jobs.example.org/ui/jobs/backup/runs/…",
  "failures": 2, "held_back": 0, "may_be_repeated": false, "scheduled_at": "2026-12-24T02:00:00Z",
  "job": { "name": "backup", "displayname": "", "owner": "", "owner_email": "", "metadata": {}, "next": "2026-12-25T02:00:00Z" },
  "run": { "id": "…", "state": "failed", "started_at": "…", "finished_at": "…", "node_name": "a1", "nodes": ["a1"], "attempts": 3, "exit_code": 3, "output": "disk full\\n" }
}
\`\`\``;

/** The file keeps each of these on a line of its own. */
function alertRules() {
  const text = readFileSync(`${root}deploy/alerts.yml`, 'utf8');
  return text
    .split(/^ +- (?=alert: )/m)
    .slice(1)
    .map((rule) =>
      Object.fromEntries([...rule.matchAll(/^ *(\w+): "?(.+?)"?$/gm)].map(([, key, value]) => [key, value])),
    );
}

function executorText(name, { meaning, options, payload, needs, sameAs }) {
  if (sameAs !== undefined) return `## ${name}\n\nThe same as [${sameAs}](#${sameAs}).`;
  const packages = needs?.map(code).join(' and ');
  const needed = needs === undefined ? '' : ` Installed by npm, Carillon also needs the package ${packages}.`;
  const given = payload === null ? '' : ` A payload of one run stands in place of \`${payload.option}\`.`;
  return optionsText(name, `${sentence(meaning)}${needed}${given}`, options);
}

function optionsText(title, text, options) {
  const rows = Object.entries(options).map(([option, { type, isNeeded, standard = 'none', meaning }]) => [
    code(option),
    type,
    isNeeded === true ? 'needed' : standard,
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

function page(title, ...parts) {
  return `# ${title}\n\n${parts.join('\n\n')}\n`;
}

function table(head, rows) {
  const line = (cells) =>
    `| ${cells
      .map((cell) =>
        String(cell)
          .replace(/(?<!\\)\|/g, '\\|')
          .replace(/\n/g, ' '),
      )
      .join(' | ')} |`;
  return [line(head), line(head.map(() => '---')), ...rows.map(line)].join('\n').replace(/ {2}\|/g, ' |');
}

function code(text) {
  return `\`${text}\``;
}

function standardOf(standard, kind) {
  if (standard === null) return 'none';
  return code(typeof standard === 'string' ? standard || '""' : String(kind.write(standard)));
}

/** `dev`, `server`: `a`; `agent`: none. Without commands where one default is for all of them. */
function standardsText(standards) {
  const commandsOf = new Map();
  for (const [command, standard] of Object.entries(standards)) {
    const isWord = [DATA_DIRECTORY, HOST_NAME, PROCESSORS, REQUIRED].includes(standard);
    const text = standard === '' ? 'none' : isWord ? standard : code(standard);
    commandsOf.set(text, [...(commandsOf.get(text) ?? []), code(command)]);
  }
  return [...commandsOf]
    .map(([text, commands]) => (commands.length === 3 ? text : `${commands.join(', ')}: ${text}`))
    .join('; ');
}

function operationText({ name, does, role, http, nats, query = {}, fields, body, answer, ...row }) {
  const { isStream, isOpen, status = 200 } = row;
  const paths = http.map((route) => code(route.replace(/:(\w+)/g, '{$1}'))).join(', ');
  const sent = body === undefined ? '' : ` Its body is ${shapeText(body.schema)}.`;
  const given = fields === undefined ? [] : [`Its body may say:\n\n${paramTable(fields)}`];
  const events = isStream ? answer.schema.anyOf : undefined;
  const shown = events === undefined ? `${isStream ? 'events, each ' : ''}${shapeText(answer.schema)}` : 'these events';
  return [
    `## ${name}\n\n${does[0].toUpperCase()}${does.slice(1)}. ${paths}${nats === null ? '' : `; NATS ${code(nats)}`}.${sent} It needs ${isOpen ? 'no token' : `the role ${code(role)}`}, and answers ${status} with ${shown}.`,
    ...(events === undefined ? [] : [eventTable(events)]),
    ...(Object.keys(query).length === 0 ? [] : [paramTable(query)]),
    ...given,
  ].join('\n\n');
}

function eventTable(events) {
  return table(
    ['Event', 'Fields'],
    events.map(({ properties: { type, ...others } }) => [
      type.enum.map(code).join(', '),
      Object.entries(others)
        .map(([name, { description }]) => (description === undefined ? code(name) : `${code(name)}: ${description}`))
        .join('; '),
    ]),
  );
}

function paramTable(params) {
  return table(
    ['Field', 'Meaning', 'Allowed'],
    Object.entries(params).map(([name, param]) => [
      code('isMap' in param && name === 'metadata' ? 'metadata[name]=value' : name),
      meaningOf(param),
      'isMap' in param ? 'texts by name' : param.allowed,
    ]),
  );
}

/** A type in words; what has a title stands in the page of answers. */
function shapeText({ title, $ref, type, anyOf, allOf, items, enum: words, format, additionalProperties }) {
  const name = title ?? $ref?.split('/').at(-1);
  if (name !== undefined) return `[${name}](${title === undefined ? '' : 'answers.md'}#${name.toLowerCase()})`;
  if (words !== undefined) return words.map((word) => code(word === '' ? '""' : word)).join(', ');
  if (allOf !== undefined)
    return `${shapeText(allOf[0])} with ${Object.keys(allOf[1].properties).map(code).join(', ')}`;
  if (anyOf !== undefined) return anyOf.map(shapeText).join(' or ');
  if (type === 'array') return `a list of ${shapeText(items)}`;
  if (type === 'object') return additionalProperties === undefined ? 'an object' : 'an object by name';
  if (format === 'date-time') return 'time';
  return TYPES[type] ?? 'any JSON';
}

const TYPES = { string: 'text', integer: 'whole number', number: 'number', boolean: 'true or false', null: 'null' };

function schemaTable({ properties = {}, required = [] }) {
  return table(
    ['Field', 'Type', 'Meaning'],
    Object.entries(properties).map(([name, schema]) => [
      code(name),
      `${shapeText(schema)}${required.includes(name) ? '' : '; may be missing'}`,
      schema.description ?? '',
    ]),
  );
}

function exitTable(codes) {
  const hasRemedies = codes.some(({ remedy }) => remedy !== undefined);
  return table(
    ['Code', 'Meaning', ...(hasRemedies ? ['Remedy'] : [])],
    codes.map(({ code: number, meaning, remedy = '' }) => [String(number), meaning, ...(hasRemedies ? [remedy] : [])]),
  );
}

function commandTexts() {
  const texts = [];
  const walk = (command, path) => {
    if (command._hidden) return;
    const alias = command.alias() === undefined ? '' : ` Alias: ${code(path.replace(/\S+$/, command.alias()))}.`;
    if (command.commands.length > 0) {
      if (alias !== '') texts.push(`## ${path}\n\n${sentence(command.description())}${alias}`);
      for (const child of command.commands) walk(child, `${path} ${child.name()}`);
      if (command.registeredArguments.length === 0) return;
    }
    const operands = command.registeredArguments.map((one) => {
      const name = `${one.name()}${one.variadic ? '...' : ''}`;
      return one.required ? `<${name}>` : `[${name}]`;
    });
    const own = command.options.filter(({ hidden, flags }) => !hidden && !EVERYWHERE.has(flags));
    const options = own.map(({ flags, description }) => [code(flags), description]);
    const title = [path, ...operands].join(' ').replace(/[<>[\]]/g, (mark) => `\\${mark}`);
    texts.push(
      `## ${title}\n\n${sentence(command.description())}${alias}${options.length === 0 ? '' : `\n\n${table(['Option', 'Meaning'], options)}`}`,
    );
  };
  const [first] = program.commands[0].commands;
  const shared = first.options.filter(({ flags }) => EVERYWHERE.has(flags));
  walk(program, 'carillon');
  const nodes = [devCommand('0'), serverCommand('0'), agentCommand('0')].map(
    (command) =>
      `## carillon ${command.name()}\n\n${sentence(command.description())} Its flags are the [settings](settings.md).`,
  );
  const everywhere = table(
    ['Option', 'Meaning'],
    shared.map(({ flags, description }) => [code(flags), description]),
  );
  return [...nodes, `## Every client command\n\n${everywhere}`, ...texts];
}

/** What each command takes that asks a server. */
const EVERYWHERE = new Set();
{
  const leaves = (command) =>
    command._hidden ? [] : command.commands.length === 0 ? [command] : command.commands.flatMap(leaves);
  const asking = leaves(program).filter(({ options }) => options.some(({ long }) => long === '--url'));
  const all = asking.map(({ options }) => new Set(options.map(({ flags }) => flags)));
  for (const flags of all[0]) if (all.every((own) => own.has(flags))) EVERYWHERE.add(flags);
}

function sentence(text) {
  return `${text[0].toUpperCase()}${text.slice(1)}${text.endsWith('.') ? '' : '.'}`;
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const folder = `${root}docs/reference/`;
  mkdirSync(folder, { recursive: true });
  for (const [name, text] of Object.entries(referencePages())) writeFileSync(folder + name, text);
}
