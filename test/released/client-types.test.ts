/** TypeScript programs written for the latest release still compile against the current package's declarations. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { mkdir, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { temporaryDirectory } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { releasedBuild } from '../helpers/released-build.ts';

/** What a program passes in: each released value must still be accepted. */
const INPUTS =
  'BatchOptions BatchRun CallName CloseOptions ConnectOptions Duration EnqueueOptions ErrorCode FailureFilter FollowUp JobDocument JobOptions ListName QueueOptions QueueRun RetryOptions RunOptions Work WorkOptions';
/** What a program receives: each current value must fit the released type. */
const OUTPUTS =
  'Batch BatchResult DiscardedFailures EndedBatch Execution Fire Job KeptFailures ListedRun Member QueueCounts RetriedFailures Run WholeRun WholeWorkflowRun WorkContext WorkflowRun WorkflowStep';
/** Classes with private fields are never assignable to one another, so only their member names are compared. */
const CLASSES = 'CodedError Connection Queue RefusedRunsError RunFailedError Worker';

/** Methods that gained an options parameter after 9c52d5a6, as programs of both releases use them. */
const CALLBACKS = `
import type { Connection, WorkContext, Worker } from 'carillon';
declare const client: Connection;
declare const worker: Worker;

// 9c52d5a6
const ids: Promise<string>[] = [{ payload: 1 }].map(client.start.bind(client, 'a'));
[{ payload: 1 }].map(client.run.bind(client, 'a'));
process.once('SIGTERM', worker.close.bind(worker));
process.once('SIGTERM', client.close.bind(client));

// 5c8facfa
client.start.bind(client, 'a')({}, { requestId: 'once' });
client.close.bind(client, { timeout: '1s' });
const closing: Parameters<Worker['close']> = [{ timeout: 1 }];
const double: Pick<Connection, 'start' | 'close'> = {
  start: async (job, given, { requestId = job } = {}) => requestId,
  close: async (options) => void options?.timeout,
};
// @ts-expect-error
client.start('a', {}, { requestID: 'once' });
// This needs a required snooze, so a context literal written for 9c52d5a6 must add one.
function handle(to: string | null, context: WorkContext): string {
  if (to === null) context.snooze('1m');
  return to;
}`;

const release = await releasedBuild(process.env['CARILLON_UPGRADE_FROM']);
const latest = await releasedBuild();
const read = (path: string): string => readFileSync(join(release, path), 'utf8');

test("the released client's examples and types compile against the current package", async () => {
  const [producer, worker, result] = codeBlocks('docs/queue.md');
  const files = {
    'run-job.mts': read('examples/run-job.ts'),
    'resize.mts': read('examples/workers/resize.ts'),
    'guide.mts': codeBlocks('docs/clients/typescript.md').join('\n'),
    'readme.mts': codeBlocks('clients/typescript/README.md').join('\n'),
    'bullmq.mts': codeBlocks(existsSync(join(release, 'docs/bullmq.md')) ? 'docs/bullmq.md' : 'docs/migrate.md').join(
      '\n',
    ),
    'executors.mts': codeBlocks('docs/executors.md').join('\n'),
    'producer.mts': `${producer}`,
    'worker.mts': `${worker}\n${result}`,
    'exports.mts': `${reexports('connect', 'carillon')}\n${reexports('testing', 'carillon/testing')}`,
    'callbacks.mts': CALLBACKS,
    'types.mts': typeChecks(),
  };

  const { status, stdout } = await compile(files);

  assert.equal(status, 0, stdout);
});

function codeBlocks(page: string): readonly string[] {
  const blocks = [...read(page).matchAll(/^```ts\n(.*?)^```/gms)].map(([, code = '']) => code);
  assert.ok(blocks.length > 0, `${page} has no example`);
  return blocks;
}

function reexports(module: string, specifier: string): string {
  const exports = read(`dist/src/client/${module}.d.ts`).matchAll(/^export (?:type )?\{(.*?)\}/gm);
  const names = [...exports].flatMap(([, list = '']) => list.match(/\w+(?= *(?:,|$))/g) ?? []);
  assert.ok(names.length > 0, `${module} has no exports`);
  return `export type { ${names.join(', ')} } from '${specifier}';`;
}

function typeChecks(): string {
  const each = (names: string, check: (name: string) => string): readonly string[] => names.split(' ').map(check);
  return [
    "import type * as Current from 'carillon';",
    "import type * as Latest from 'latest';",
    "import type * as Released from 'released';",
    'declare function assignable<From extends To, To>(): void;',
    ...each(INPUTS, (name) => `assignable<Released.${name}, Current.${name}>();`),
    ...each(OUTPUTS, (name) => `assignable<Current.${name}, Released.${name}>();`),
    // The compiler lists the operations whose response no longer fits, for example because an enum has grown.
    'type Misfits = { [N in Released.CallName]: Current.AnswerOf<N> extends Released.AnswerOf<N> ? never : N };',
    // Values that a later release has added cannot be withdrawn. The run against the latest release checks those operations.
    'type Grown = { [N in Released.CallName]: Latest.AnswerOf<N> extends Released.AnswerOf<N> ? never : N };',
    // Releases add checks to `doctor`.
    "assignable<Misfits[Released.CallName], Grown[Released.CallName] | 'doctor'>();",
    // Assignability alone misses a removed optional field.
    ...each(
      `${INPUTS} ${OUTPUTS} ${CLASSES}`,
      (name) => `assignable<keyof Released.${name}, keyof Current.${name}>();`,
    ),
    // Fails if either import has silently become `any`.
    ...each('Released Latest Current', (side) => `// @ts-expect-error\nassignable<${side}.Run['id'], number>();`),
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
    paths: {
      released: [join(release, 'dist/src/client/connect.d.ts')],
      latest: [join(latest, 'dist/src/client/connect.d.ts')],
    },
  };
  await writeFile(join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions, files: Object.keys(files) }));
  for (const [name, text] of Object.entries(files)) await writeFile(join(folder, name), text);
  const tsc = join(root, 'node_modules/typescript/bin/tsc');
  return spawnSync(process.execPath, [tsc, '--project', '.'], { cwd: folder, encoding: 'utf8' });
}
