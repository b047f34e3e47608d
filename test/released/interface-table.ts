/** The public interface of a build, as named entries. `record-interface.ts` stores that of a release. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Command } from 'commander';
import { projectRoot } from '../helpers/project-root.ts';
import { LATEST_RELEASE } from '../helpers/released-build.ts';
import { responseFields } from './response-fields.ts';

type ByName<Value> = Readonly<Record<string, Value>>;

/** What programs rely on, by kind and name: `table['setting']['slots']` holds the defaults of that setting. */
export type InterfaceTable = ByName<ByName<unknown>>;
/** The defaults that stored rows omit, by kind of row. */
export type RowDefaults = ByName<ByName<unknown>>;

export const RELEASED_FOLDER = join(projectRoot(), 'test/released', LATEST_RELEASE);

export function readReleased<Table>(file: 'promises.json' | 'defaults.json'): Table {
  return JSON.parse(readFileSync(join(RELEASED_FOLDER, file), 'utf8'));
}

/** `build` is the folder of a built checkout. In its source tables, `standard` and `standards` hold default values. */
export async function interfaceOf(build: string): Promise<InterfaceTable> {
  const load = loader(build);
  const { OPERATION_ENTRIES } = await load<typeof import('../../src/api/operation-table.ts')>('api/operation-table');
  const { PROBLEMS } = await load<typeof import('../../src/api/problem.ts')>('api/problem');
  const { METRICS } = await load<typeof import('../../src/base/metrics/metrics.ts')>('base/metrics/metrics');
  const { DOCUMENT_FIELDS } = await load<typeof import('../../src/jobs/job-fields.ts')>('jobs/job-fields');
  const { NODE_EXIT_CODES } = await load<typeof import('../../src/startup/exit-codes.ts')>('startup/exit-codes');
  const { SETTINGS } = await load<typeof import('../../src/startup/settings/table.ts')>('startup/settings/table');
  const { Connection } = await load<typeof import('../../src/client/connection.ts')>('client/connection');
  const commands = await commandsOf(build);
  const operations = OPERATION_ENTRIES;
  return {
    route: Object.fromEntries(operations.flatMap(([name, { http }]) => http.map((route) => [route, name]))),
    subject: Object.fromEntries(operations.flatMap(([name, { nats }]) => (nats === null ? [] : [[nats, name]]))),
    parameter: setOf(operations.flatMap(([name, { query = {} }]) => qualified(name, Object.keys(query)))),
    field: setOf(operations.flatMap(([name, { fields = {} }]) => qualified(name, Object.keys(fields)))),
    response: setOf(Object.entries(responseFields(operations)).flatMap(([owner, names]) => qualified(owner, names))),
    'job-field': Object.fromEntries(
      DOCUMENT_FIELDS.map(({ json, kind, standard }) => [json, standard === null ? null : kind.write(standard)]),
    ),
    command: setOf(commands.map(([path]) => path)),
    argument: setOf(
      commands.flatMap(([path, command]) => command.registeredArguments.map((_, index) => `${path} ${index + 1}`)),
    ),
    flag: Object.fromEntries(commands.flatMap(([path, command]) => flagsOf(path, command))),
    setting: mapValues(SETTINGS, ({ standards }) => standards),
    metric: mapValues(METRICS, ({ kind, labels }) => ({ kind, labels: [...labels] })),
    'exit-code': NODE_EXIT_CODES,
    'error-code': mapValues(PROBLEMS, ({ status }) => status),
    export: setOf(Object.keys(await load<object>('client/connect'))),
    method: setOf(Object.getOwnPropertyNames(Connection.prototype).filter((name) => name !== 'constructor')),
  };
}

export async function rowDefaultsOf(build: string): Promise<RowDefaults> {
  const load = loader(build)<RowDefaults>;
  const settings = await load('scheduler/state/model/settings');
  return {
    job: { ...(await load('jobs/job-fields'))['JOB_DEFAULTS'] },
    status: { ...(await load('scheduler/state/model/status-row'))['NEW_STATUS'] },
    retry: { ...(await load('jobs/runs/retry'))['DEFAULT_RETRY'] },
    clockRule: { ...(await load('jobs/schedule/next'))['DEFAULT_DST_RULE'] },
    settings: { ...settings['DEFAULT_CLUSTER_SETTINGS'], keepAuditMs: settings['DEFAULT_KEEP_AUDIT_MS'] },
  };
}

function loader(build: string): <Module>(name: string) => Promise<Module> {
  return (name) => import(pathToFileURL(join(build, 'dist/src', `${name}.js`)).href);
}

/** Every command by its path, and again under each alias. */
async function commandsOf(build: string): Promise<readonly (readonly [string, Command])[]> {
  const load = loader(build);
  const nodes = await load<typeof import('../../src/startup/node-commands.ts')>('startup/node-commands');
  const clients =
    await load<typeof import('../../src/cli/commands/client-commands.ts')>('cli/commands/client-commands');
  const program = new Command('carillon');
  for (const create of [nodes.devCommand, nodes.serverCommand, nodes.agentCommand]) program.addCommand(create('0.0.0'));
  await clients.registerClientCommands(program);
  const below = (parent: Command, prefix: string): (readonly [string, Command])[] =>
    parent.commands.flatMap((command) =>
      [command.name(), ...command.aliases()].flatMap((word) => [
        [prefix + word, command] as const,
        ...below(command, `${prefix}${word} `),
      ]),
    );
  return below(program, '');
}

function flagsOf(path: string, { options }: Command): readonly (readonly [string, string])[] {
  return options.flatMap(({ short, long, required, optional }) =>
    [short, long]
      .filter((flag) => flag !== undefined)
      .map((flag) => [`${path} ${flag}`, required ? 'value' : optional ? 'optional value' : 'no value'] as const),
  );
}

function qualified(owner: string, names: readonly string[]): readonly string[] {
  return names.map((name) => `${owner}.${name}`);
}

function setOf(names: readonly string[]): ByName<true> {
  return Object.fromEntries(names.map((name) => [name, true]));
}

function mapValues<Value>(table: ByName<Value>, map: (value: Value) => unknown): ByName<unknown> {
  return Object.fromEntries(Object.entries(table).map(([name, value]) => [name, map(value)]));
}
