/** The package `@carillon/client`: its exports, its types, and the manual's examples that use it. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cp, mkdir, readdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import * as client from '../../src/client/connect.ts';
import * as testing from '../../src/client/testing.ts';
import { startDevNode, temporaryDirectory } from '../helpers/dev-node.ts';
import { startNatsServer } from '../helpers/nats-server.ts';
import { projectRoot } from '../helpers/project-root.ts';

const ROOT = projectRoot();
const LIBRARY = join(ROOT, 'clients/typescript');
const EXPECTED_EXPORTS = [Object.keys(client), Object.keys(testing)];

runNode(['scripts/build-client.mjs'], ROOT);

const TYPES = `
import { connect, type Queue, type Work } from '@carillon/client';
import { runHandler } from '@carillon/client/testing';

export async function use(): Promise<void> {
  const carillon = await connect();
  const options = { lease: 20_000, retry: { delay: 500, on: ['lost'] }, limits: { smtp: null }, timeout: null } as const;
  const queue: Queue<{ to: string }, number> = await carillon.queue('mail', options);
  const send: Work<{ to: string }, number> = async ({ to }, { snooze }) => (to === '' ? snooze(500) : to.length);
  queue.work(send, { slots: 2 });
  (await queue.result(await queue.enqueue({ to: '' }, { at: new Date(), key: undefined }))) satisfies number;
  (await runHandler(send, { to: '' })).result satisfies number | undefined;
  await carillon.getQueue<void>('tick').enqueue();
  await carillon.put({ name: 'a', schedule: '@daily', command: 'date', timeout: 1_000 });
${[
  "queue.enqueue({ too: '' })",
  'queue.enqueue()',
  "queue.enqueue({ to: '' }, { dellay: 1 })",
  "queue.enqueue({ to: '' }, { delay: true })",
  "queue.enqueue({ to: '' }, { priority: 'high' })",
  "queue.enqueue({ to: '' }, { on_same_key: 'merge' })",
  "queue.enqueueMany([{ to: '' }])",
  "queue.enqueueMany([{ payload: { to: '' }, node: 'n1' }])",
  "queue.work(() => 'text')",
  'queue.work(send, { concurrency: 4 })',
  "(await queue.run({ to: '' })) satisfies string",
  "carillon.queue('mail', { attempts: 3 })",
  "carillon.queue('mail', { retries: '3' })",
  "carillon.queue('mail', { retry: { dellay: 1 } })",
  "carillon.put({ name: 'a', shedule: '@daily' })",
  "carillon.call('no-such-operation')",
  'runHandler(send, { to: 1 })',
]
  .map((invalidCall) => `  // @ts-expect-error\n  ${invalidCall};`)
  .join('\n')}
}`;

const NAMED_TYPES = `
import { createClient, runType, type WorkContext, type WorkerDefinition } from '@carillon/client';

enum Name { Resize = 'resize', Work = 'work' }
const queue = createClient().getQueue('media');
const photos = { thumbnail: { handler: async (photo: { id: number }) => String(photo.id), retries: 2 } };
const media = queue.types({
  ...photos,
  transcode: runType<{ file: string }, number>({ retry: { delay: 500, jitter: 0.5 }, start_within: 500 }),
  tick: runType<void>(),
  inline: { handler: (text: string, { log }) => log(text), on_same_key: 'update', retry: { on: ['lost'] } },
  name: runType<boolean>(),
  then: runType<boolean>(),
});
const named = queue.types({ [Name.Resize]: runType<number>(), [Name.Work]: runType<string>() });
interface Payloads { a: number; b: string }
const mapped = queue.types({} as { [Key in keyof Payloads]: ReturnType<typeof runType<Payloads[Key]>> });

export const definition: WorkerDefinition = { queues: [media.queueHandler({ weight: 2 })] };
export async function use(name: 'name' | 'then', context: WorkContext): Promise<void> {
  (await media.thumbnail.run({ id: 1 })) satisfies string;
  (await media.transcode.result(await media.transcode.enqueue({ file: '' }))) satisfies number;
  await media.tick.enqueue();
  await (await Promise.resolve(media)).type(name).enqueue(true);
  await media.then.enqueueMany([{ payload: true }], { then: media.tick.followUp() });
  await media.enqueueMany([{ type: 'thumbnail', payload: { id: 1 } }, { type: 'inline', payload: '', delay: 1 }]);
  await media.inline.schedule('a', { schedule: '@daily', payload: '' });
  await named[Name.Resize].enqueue(1);
  await named.type(Name.Work).enqueue('');
  await named.enqueueMany([{ type: Name.Work, payload: '' }]);
  await mapped.b.enqueue('');
  await media.work({ types: ['transcode'], handlers: { transcode: ({ file }) => file.length }, slots: 2 }).setSlots(1);
  media.work({ untyped: (old: { kind: string }) => old.kind });
  media.name satisfies string;
  context.enqueuedAt?.getTime();
${[
  'media.thumbnial',
  "media.type('thumbnial')",
  "media.thumbnail.enqueue({ id: '1' })",
  'media.transcode.enqueue({ id: 1 })',
  'media.inline.enqueue(1)',
  'media.type(name).enqueue(1)',
  "media.thumbnail.enqueue({ id: 1 }, { type: 'transcode' })",
  'media.thumbnail.enqueueMany([{ payload: 1 }])',
  "media.thumbnail.schedule('a', { schedule: '@daily', payload: 1 })",
  'media.thumbnail.followUp(1)',
  "media.enqueueMany([{ type: 'transcode', payload: { id: 1 } }])",
  '(await media.thumbnail.run({ id: 1 })) satisfies number',
  "media.work({ types: ['other'] })",
  'media.work({ handlers: { other: () => 1 } })',
  'media.work({ handlers: { transcode: (id: number) => id } })',
  "media.work({ handlers: { transcode: () => 'text' } })",
  'named.type(Name.Work).enqueue(1)',
  'mapped.a.enqueue("")',
  'queue.types({ a: { handler: () => 1, retrys: 2 } })',
  'runType({ retrys: 2 })',
]
  .map((invalidCall) => `  // @ts-expect-error\n  ${invalidCall};`)
  .join('\n')}
}`;

test('a wrong name, payload or handler of a named type does not compile', async () => {
  assert.equal(await compile(new Map([['named.mts', NAMED_TYPES]])), '');
});

test('wrong payloads, results and options do not compile, in a project without the types of Node.js', async () => {
  const files = new Map(['types.mts', 'types.cts'].map((name) => [name, TYPES]));

  assert.equal(await compile(files), '');
});

test("the manual's examples compile strictly", async () => {
  const files = await examples();

  assert.equal(await compile(files, '--typeRoots', join(ROOT, 'node_modules/@types'), '--types', 'node'), '');
  assert.ok(files.size >= 5, [...files.keys()].join());
});

test('the ESM and CommonJS builds have the same exports as the `carillon` package, and use NATS once its client is installed', async () => {
  const [cwd, nats] = [await project(), await startNatsServer()];
  after(() => nats.stop());
  await startDevNode({ args: ['--nats-url', nats.url] });
  const run = (load: string) => {
    const program = `(async () => {
      const [client, testing] = [await ${load}('@carillon/client'), await ${load}('@carillon/client/testing')];
      const outcome = await client.connect('${nats.url}').then(async (carillon) => {
        const queue = await carillon.queue('${load}');
        queue.work((number) => 2 * number);
        return queue.run(21).finally(() => carillon.close());
      }, (error) => error.message);
      console.log(JSON.stringify([[client, testing].map((one) => Object.keys(one).sort()), outcome]));
    })();`;
    return JSON.parse(runNode(['--eval', program], cwd));
  };
  const advice = 'a NATS address needs an optional package: npm install @nats-io/transport-node@3.5.0';

  for (const load of ['import', 'require']) assert.deepEqual(run(load), [EXPECTED_EXPORTS, advice]);
  await mkdir(join(cwd, 'node_modules/@nats-io'));
  await symlink(join(ROOT, 'node_modules/nats'), join(cwd, 'node_modules/@nats-io/transport-node'));

  for (const load of ['import', 'require']) assert.deepEqual(run(load), [EXPECTED_EXPORTS, 42]);
});

test('the client package has the same version, Node.js requirement and NATS client dependency as the server', async () => {
  const read = async (folder: string) => JSON.parse(await readFile(join(folder, 'package.json'), 'utf8'));

  const [library, server] = [await read(LIBRARY), await read(ROOT)];

  assert.deepEqual(
    [library.version, library.engines, library.dependencies],
    [server.version, server.engines, undefined],
  );
  // `installation.test.ts` tries the earlier versions, which applications of the latest release have.
  const peers = Object.entries<string>(library.peerDependencies);
  assert.deepEqual(
    peers.map(([name, versions]) => `npm:${name}@${versions.split(' || ').at(-1)}`),
    [server.dependencies.nats],
  );
});

function runNode(args: readonly string[], cwd: string): string {
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd, encoding: 'utf8', timeout: 120_000 });
  assert.equal(status, 0, stdout + stderr);
  return stdout;
}

async function compile(files: ReadonlyMap<string, string>, ...flags: readonly string[]): Promise<string> {
  const cwd = await project();
  for (const [name, text] of files) await writeFile(join(cwd, name), text);
  const options = ['--strict', '--noEmit', '--module', 'node16', '--target', 'es2022', ...flags];
  return runNode([join(ROOT, 'node_modules/typescript/bin/tsc'), ...options, ...files.keys()], cwd);
}

/** A project that has only the library. `installation.test.ts` covers packing and installing it. */
async function project(): Promise<string> {
  const cwd = await temporaryDirectory();
  for (const name of ['package.json', 'dist'])
    await cp(join(LIBRARY, name), join(cwd, 'node_modules/@carillon/client', name), { recursive: true });
  return cwd;
}

/** A block that imports `connect` begins a program, and the following blocks of its page continue it. */
async function examples(): Promise<Map<string, string>> {
  const programs = new Map<string, string>();
  const pages = (await readdir(join(ROOT, 'docs'), { recursive: true })).filter((page) => page.endsWith('.md'));
  // The outbox recipe needs PostgreSQL's client, and has a test of its own.
  for (const page of [
    '../README.md',
    '../clients/typescript/README.md',
    ...pages.filter((entry) => !/outbox/.test(entry)),
  ]) {
    let name: string | undefined;
    for (const [, code = ''] of (await readFile(join(ROOT, 'docs', page), 'utf8')).matchAll(/^```ts\n(.*?)^```/gms)) {
      if (/^import \{ connect\b/m.test(code)) name = `${page.replaceAll(/\W+/g, '_')}${programs.size}.mts`;
      if (name !== undefined) programs.set(name, (programs.get(name) ?? '') + code);
    }
  }
  return programs;
}
