/** TypeScript programs written for the latest release still compile, except for the changelog's breaking changes. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { mkdir, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { temporaryDirectory } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { releasedBuild } from '../helpers/released-build.ts';
import { assertBreaksAreListed } from './breaks.ts';
import { type InterfaceTable, readReleased } from './interface-table.ts';

/** What a program passes in: each released value must still be accepted. */
const INPUTS =
  'BatchOptions BatchRun CallName CloseOptions ConnectOptions Duration EnqueueOptions ErrorCode FailureFilter FollowUp JobDocument JobOptions ListName QueueOptions QueueRun RetryOptions RunOptions Work WorkOptions';
/** What a program receives: each current value must fit the released type. */
const OUTPUTS =
  'Batch BatchResult DiscardedFailures EndedBatch Execution Fire Job KeptFailures ListedRun Member QueueCounts RetriedFailures Run WholeRun WholeWorkflowRun WorkContext WorkflowRun WorkflowStep';
/** Classes with private fields are never assignable to one another, so only their member names are compared. */
const CLASSES = 'CodedError Connection Queue RefusedRunsError RunFailedError Worker';

/** Methods with an optional last parameter, used as callbacks and with that parameter. */
const CALLBACKS = `
import type { Connection, WorkContext, Worker } from 'carillon';
declare const client: Connection;
declare const worker: Worker;

const ids: Promise<string>[] = [{ payload: 1 }].map(client.start.bind(client, 'a'));
[{ payload: 1 }].map(client.run.bind(client, 'a'));
process.once('SIGTERM', worker.close.bind(worker));
process.once('SIGTERM', client.close.bind(client));

client.start.bind(client, 'a')({}, { requestId: 'once' });
client.close.bind(client, { timeout: '1s' });
const closing: Parameters<Worker['close']> = [{ timeout: 1 }];
const double: Pick<Connection, 'start' | 'close'> = {
  start: async (job, given, { requestId = job } = {}) => requestId,
  close: async (options) => void options?.timeout,
};
// @ts-expect-error
client.start('a', {}, { requestID: 'once' });
function handle(to: string | null, context: WorkContext): string {
  if (to === null) context.snooze('1m');
  return to;
}`;

const release = await releasedBuild();
const read = (path: string): string => readFileSync(join(release, path), 'utf8');

test("the released client's examples and types compile against the current package", async (context) => {
  const [producer, worker, result] = codeBlocks('docs/queue.md');
  const files = {
    'run-job.mts': read('examples/run-job.ts'),
    'resize.mts': read('examples/workers/resize.ts'),
    'guide.mts': codeBlocks('docs/clients/typescript.md').join('\n'),
    'readme.mts': codeBlocks('clients/typescript/README.md').join('\n'),
    'migrate.mts': codeBlocks('docs/migrate.md').join('\n'),
    'executors.mts': codeBlocks('docs/executors.md').join('\n'),
    'producer.mts': `${producer}`,
    'worker.mts': `${worker}\n${result}`,
    'callbacks.mts': CALLBACKS,
    'types.mts': typeChecks(),
  };

  const { status, stdout } = await compile(files);

  const lines = files['types.mts'].split('\n');
  const broken = [...stdout.matchAll(/^(?:(\w[\w-]*)\.mts\((\d+),\d+\): )?\S.*/gm)].map(([error, file, line]) => {
    const entry = file === 'types' ? lines[Number(line) - 1]?.split(' // ')[1] : file && `example ${file}`;
    return entry ?? assert.fail(error);
  });
  assert.equal(status === 0, broken.length === 0, stdout);
  if (stdout !== '') context.diagnostic(stdout);
  assertBreaksAreListed('compiler', [...new Set(broken)]);
});

function codeBlocks(page: string): readonly string[] {
  const blocks = [...read(page).matchAll(/^```ts\n(.*?)^```/gms)].map(([, code = '']) => code);
  assert.ok(blocks.length > 0, `${page} has no example`);
  return blocks;
}

function reexports(module: string, specifier: string): readonly string[] {
  const exports = read(`dist/src/client/${module}.d.ts`).matchAll(/^export (?:type )?\{(.*?)\}/gm);
  const names = [...exports].flatMap(([, list = '']) => list.match(/\w+(?= *(?:,|$))/g) ?? []);
  assert.ok(names.length > 0, `${module} has no exports`);
  return names.map((name) => `export type { ${name} as ${module}${name} } from '${specifier}'; // type ${name}`);
}

/** A comment gives each check's entry, by which the changelog lists it. */
function typeChecks(): string {
  const each = (names: string, check: (name: string) => string): readonly string[] =>
    names.split(' ').map((name) => `assignable<${check(name)}>(); // type ${name}`);
  const operations = new Set(Object.values(readReleased<InterfaceTable>('promises.json')['route'] ?? assert.fail()));
  // Releases add checks to `doctor`.
  operations.delete('doctor');
  return [
    "import type * as Current from 'carillon';",
    "import type * as Released from 'released';",
    'declare function assignable<From extends To, To>(): void;',
    ...reexports('connect', 'carillon'),
    ...reexports('testing', 'carillon/testing'),
    ...each(INPUTS, (name) => `Released.${name}, Current.${name}`),
    ...each(OUTPUTS, (name) => `Current.${name}, Released.${name}`),
    // Assignability alone misses a removed optional field.
    ...each(`${INPUTS} ${OUTPUTS} ${CLASSES}`, (name) => `keyof Released.${name}, keyof Current.${name}`),
    // A response no longer fits if, for example, an enum has grown.
    'type Misfits = { [N in Released.CallName]: N extends Current.CallName ? (Current.AnswerOf<N> extends Released.AnswerOf<N> ? never : N) : N };',
    ...[...operations].map(
      (name) => `assignable<Misfits['${name}' & Released.CallName], never>(); // answer-type ${name}`,
    ),
    // Fails if either import has silently become `any`.
    ...['Released', 'Current'].map((side) => `// @ts-expect-error\nassignable<${side}.Run['id'], number>();`),
  ].join('\n');
}

async function compile(files: Readonly<Record<string, string>>): Promise<{ status: number | null; stdout: string }> {
  const folder = await temporaryDirectory();
  const root = projectRoot();
  const links = { carillon: root, '@carillon/client': root, '@types': join(root, 'node_modules/@types') };
  await mkdir(join(folder, 'node_modules/@carillon'), { recursive: true });
  for (const [name, target] of Object.entries(links)) await symlink(target, join(folder, 'node_modules', name));
  const compilerOptions = {
    strict: true,
    noEmit: true,
    skipLibCheck: true,
    target: 'es2023',
    lib: ['es2023', 'esnext.disposable'],
    module: 'nodenext',
    types: ['node'],
    // Not a package, because the compiler treats two packages with the same name and version as one.
    paths: { released: [join(release, 'dist/src/client/connect.d.ts')] },
  };
  await writeFile(join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions, files: Object.keys(files) }));
  for (const [name, text] of Object.entries(files)) await writeFile(join(folder, name), text);
  const tsc = join(root, 'node_modules/typescript/bin/tsc');
  return spawnSync(process.execPath, [tsc, '--project', '.'], { cwd: folder, encoding: 'utf8' });
}
