/**
 * The public interfaces of released builds: each entry must still exist, with the same inputs and outputs. Each release
 * has a snapshot in `promises.json`, where `answers` lists the response fields. In the source tables, `standard` and
 * `standards` hold default values.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { Command } from 'commander';
import { OPERATION_ENTRIES } from '../../src/api/operation-table.ts';
import { problem } from '../../src/api/problem.ts';
import type { ErrorCode } from '../../src/base/errors.ts';
import { METRICS } from '../../src/base/metrics/metrics.ts';
import { registerClientCommands } from '../../src/cli/commands/client-commands.ts';
import * as clientModule from '../../src/client/connect.ts';
import { Connection } from '../../src/client/connection.ts';
import { DOCUMENT_FIELDS } from '../../src/jobs/job-fields.ts';
import { NODE_EXIT_CODES } from '../../src/startup/exit-codes.ts';
import { agentCommand, devCommand, serverCommand } from '../../src/startup/node-commands.ts';
import { SETTINGS } from '../../src/startup/settings/table.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { LATEST_RELEASE, LATEST_RELEASE_LEVEL } from '../helpers/released-build.ts';
import { responseFields } from './response-fields.ts';

interface Contract {
  readonly operations: Readonly<Record<string, OperationContract>>;
  readonly jobFields: Readonly<Record<string, unknown>>;
  readonly commands: Readonly<Record<string, { readonly arguments: readonly string[]; readonly options: string[] }>>;
  readonly settings: Readonly<Record<string, Readonly<Record<string, string>>>>;
  readonly metrics: Readonly<Record<string, { readonly labels: readonly string[]; readonly kind: string }>>;
  readonly exitCodes: Readonly<Record<string, number>>;
  readonly problems: Readonly<Record<string, number>>;
  /** Recorded since release 9c52d5a6. */
  readonly answers?: Readonly<Record<string, readonly string[]>>;
  readonly client?: { readonly exports: readonly string[]; readonly methods: readonly string[] };
}

interface OperationContract {
  readonly http: readonly string[];
  readonly nats: string | null;
  readonly query: readonly string[];
  readonly fields: readonly string[];
}

for (const commit of [
  'b34cc85',
  '0bc3d6cc',
  '9c52d5a6',
  '5c8facfa',
  'b9ba543a',
  '887c6b13',
  'b4f45f00',
  'a4a1ec50',
  '841d5fd0',
])
  suite(commit, () => testContract(readContract(commit)));

test('each job field that the latest release lacks needs a higher feature level than it has', () => {
  const { jobFields } = readContract(LATEST_RELEASE);

  for (const { json, level = 1 } of DOCUMENT_FIELDS)
    assert.ok(
      json in jobFields || level > LATEST_RELEASE_LEVEL,
      `${json}: add a feature above level ${LATEST_RELEASE_LEVEL} to src/base/features.ts, and set level: levelOf(feature)`,
    );
});

function readContract(commit: string): Contract {
  return JSON.parse(readFileSync(join(projectRoot(), 'test/released', commit, 'promises.json'), 'utf8'));
}

function testContract(contract: Contract): void {
  test('each released API operation keeps its paths, subject and request fields', () => {
    const current = new Map<string, OperationContract>(
      OPERATION_ENTRIES.map(([name, { http, nats, query = {}, fields = {} }]) => [
        name,
        { http, nats, query: Object.keys(query), fields: Object.keys(fields) },
      ]),
    );

    const missing = Object.entries(contract.operations).flatMap(([name, released]) => {
      const row = current.get(name);
      const { http = [], nats = null, query = [], fields = [] } = row ?? {};
      return [
        ...missingEntries(released.http, http),
        ...missingEntries(released.query, query),
        ...missingEntries(released.fields, fields),
        ...(nats === released.nats ? [] : [`nats ${released.nats}`]),
      ].map((label) => `${name}: ${label}`);
    });
    assert.deepEqual(missing, []);
  });

  test('each released job field still exists, with the same default', () => {
    const current = DOCUMENT_FIELDS.map(({ json, kind, standard }) => [
      json,
      standard === null ? null : kind.write(standard),
    ]);

    const { jobFields } = contract;
    assert.deepEqual(Object.fromEntries(current.filter(([json]) => String(json) in jobFields)), jobFields);
  });

  test('the released job fields keep their order, and newer ones follow them', () => {
    const released = Object.keys(contract.jobFields);

    const moved = released.find((json, index) => DOCUMENT_FIELDS[index]?.json !== json);

    assert.equal(moved, undefined, `${moved} has moved: only append to src/jobs/fields/field-order.ts`);
  });

  test('each released command still takes its arguments and options', async () => {
    const program = new Command('carillon');
    program.addCommand(devCommand('0.0.0')).addCommand(serverCommand('0.0.0')).addCommand(agentCommand('0.0.0'));
    await registerClientCommands(program);

    const missing = Object.entries(contract.commands).flatMap(([path, released]) => {
      let command: Command | undefined = program;
      for (const word of path.split(' '))
        command = command?.commands.find((entry) => [entry.name(), ...entry.aliases()].includes(word));
      if (command === undefined) return [path];
      const currentFlags = command.options.flatMap(({ short, long, flags }) =>
        [short, long].map((flag) => `${flag} ${takesValue(flags)}`),
      );
      const flags = released.options.flatMap((option) =>
        option
          .split(/, /)
          .map((flag) => `${flag.split(' ')[0]} ${takesValue(option)}`)
          .filter((flag) => !currentFlags.includes(flag)),
      );
      const missingArguments = command.registeredArguments.length < released.arguments.length ? ['an argument'] : [];
      return [...flags, ...missingArguments].map((label) => `${path}: ${label}`);
    });
    assert.deepEqual(missing, []);
  });

  test('each released node setting still exists, with the same defaults', () => {
    const current = Object.fromEntries(Object.entries(SETTINGS).map(([name, { standards }]) => [name, standards]));

    for (const [name, defaults] of Object.entries(contract.settings)) {
      const currentDefaults: Readonly<Record<string, string>> = { ...current[name as keyof typeof current] };
      // A setting that was required may now have a default.
      const expectedDefaults = Object.entries(defaults).map(([kind, defaultValue]) => [
        kind,
        defaultValue === 'required' ? currentDefaults[kind] : defaultValue,
      ]);
      assert.deepEqual(currentDefaults, Object.fromEntries(expectedDefaults), name);
    }
  });

  test('each released metric still has its kind and labels', () => {
    const current = Object.entries(METRICS).map(
      ([name, { kind, labels }]) => [name, { labels: [...labels], kind }] as const,
    );

    const { metrics } = contract;
    assert.deepEqual(Object.fromEntries(current.filter(([name]) => name in metrics)), metrics);
  });

  test('node exit codes and the HTTP status of each error code are unchanged', () => {
    assert.deepEqual({ ...NODE_EXIT_CODES, ...contract.exitCodes }, { ...NODE_EXIT_CODES });
    for (const [code, status] of Object.entries(contract.problems)) {
      assert.equal(problem(code as ErrorCode, '').status, status, code);
    }
  });

  const { answers, client } = contract;
  if (answers === undefined || client === undefined) return;

  test('each API response still has all of its released fields', () => {
    const current = responseFields(OPERATION_ENTRIES);

    const missing = Object.entries(answers).flatMap(([owner, fields]) =>
      missingEntries(fields, current[owner] ?? []).map((field) => `${owner}.${field}`),
    );
    assert.deepEqual(missing, []);
  });

  test('the client library still has its exports and methods', () => {
    assert.deepEqual(missingEntries(client.exports, Object.keys(clientModule)), []);
    assert.deepEqual(missingEntries(client.methods, Object.getOwnPropertyNames(Connection.prototype)), []);
  });
}

function missingEntries(released: readonly string[], current: readonly string[]): readonly string[] {
  return released.filter((entry) => !current.includes(entry));
}

function takesValue(flags: string): string {
  return flags.includes('<') ? 'with a value' : flags.includes('[') ? 'with a value or none' : 'without a value';
}
