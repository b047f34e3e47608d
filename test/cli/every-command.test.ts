/** Rules that hold for the whole command table. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text as readAll } from 'node:stream/consumers';
import { after } from 'node:test';
import type { Command } from 'commander';
import { SELECTORS } from '../../src/api/selectors.ts';
import { packageFile } from '../../src/base/process/system-package.ts';
import { escapeControls, printJobOutput } from '../../src/cli/commands/common/terminal.ts';
import { ESCAPE, markedCluster } from '../api/marked-cluster.ts';
import { commandTree } from '../helpers/command-tree.ts';
import { test } from '../helpers/slow.ts';
import { carillon } from './cli.ts';

/** Serves reads from the marked cluster. Writes and long polls are refused with a marked error. */
async function serveMarked() {
  const marked = await markedCluster();
  const requests: string[] = [];
  const server = createServer(async (request, response) => {
    const { method, url = '' } = request;
    requests.push(`${method} ${url} ${await readAll(request)}`);
    const problem = JSON.stringify({ status: 400, code: 'invalid', detail: ESCAPE });
    const { status, headers, text } =
      method === 'GET' && !/backfills.*wait=/.test(url)
        ? await marked.call(method, url, undefined, { accept: request.headers.accept ?? '*/*' })
        : { status: 400, headers: { 'content-type': 'application/problem+json' }, text: problem };
    response.writeHead(status, { 'content-type': String(headers['content-type']) }).end(text);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const home = mkdtempSync(join(tmpdir(), 'carillon-'));
  after(() => {
    server.close();
    rmSync(home, { recursive: true });
  });
  const env = { HOME: home, CARILLON_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
  const { workflow, backfill, batch, tasks } = marked;
  const run = tasks.find(({ job }) => job === 'mail')?.run ?? '';
  /** The command with its required arguments. */
  const lineOf = (path: string, command: Command): string[] => {
    const values: Record<string, string> = {
      run,
      batch,
      key: 'ada',
      server: 's1',
      version: '1',
      text: 'mark',
      file: join(home, 'file'),
      id: path.startsWith('backfill') ? backfill : workflow,
    };
    // `restore` needs its file unless it starts empty.
    const required = command.registeredArguments.filter((one) => one.required || path === 'restore');
    const flags = command.options.filter(({ mandatory }) => mandatory).map(({ long }) => `${long}=s1`);
    if (path === 'cluster replace') flags.push('--no-wait');
    return [...path.split(' '), ...required.map((one) => values[one.name()] ?? 'mail'), ...flags];
  };
  return { requests, home, run, lineOf, cli: (args: readonly string[]) => carillon(args, { env, skipsPauses: true }) };
}

/** The commands that send requests to `CARILLON_URL`, by path. */
function clientCommands(parent: Command, prefix = ''): (readonly [string, Command])[] {
  return parent.commands.flatMap((command) => [
    ...(command.options.some(({ long }) => long === '--url') ? [[prefix + command.name(), command] as const] : []),
    ...clientCommands(command, `${prefix}${command.name()} `),
  ]);
}

const READS =
  /(^| )(list|export|search|count|failures|logs|attempts|fires|why|versions|missed|history|stats|upcoming|schedules|preview|audit|plan|rehearse)$/;
/** Flags and arguments that look like selectors, but are data or are required. */
const OTHERS: Readonly<Record<string, string>> = {
  'job add': '--limit --label --su',
  'job update': '--limit --label --su',
  'job copy': '--limit --label --su',
  'job put': '--limit --label --su',
  'queue create': '--limit --label --su',
  'job run': '--node',
  'run wait': '--batch',
  'queue schedule': '--concurrency-key --header',
  'notification add': '--header',
  exec: '--node',
  'job pause': '--until',
  'queue pause': '--until',
  apply: '--label',
  login: '--group',
};

test('every command that writes refuses an empty selector before it sends a request', { slow: true }, async () => {
  const { cli, lineOf, requests } = await serveMarked();
  const declared = Object.entries(SELECTORS).filter(([write]) => write.startsWith('carillon '));
  const names = new Set(declared.flatMap(([, selectors]) => selectors));
  const refused: string[] = [];

  for (const [path, command] of clientCommands(await commandTree()).filter(([path]) => !READS.test(path))) {
    const optional = command.registeredArguments.filter(({ required }) => !required).map((one) => `<${one.name()}>`);
    const flags = command.options
      .filter(({ required, argChoices }) => required && !argChoices)
      .map(({ long = '' }) => long);
    // Together with `--delay`, these flags describe a new run.
    const others = [
      ...(OTHERS[path]?.split(' ') ?? []),
      ...(flags.includes('--delay') ? ['--key', '--concurrency-key', '--header'] : []),
    ];
    for (const name of [...optional, ...flags].filter((one) => names.has(one) && !others.includes(one))) {
      const { code, error } = await cli([...lineOf(path, command), ...(name.startsWith('--') ? [name] : []), '']);

      assert.equal(error, `carillon: ${name} is empty, so nothing was done: give it a value, or omit it\n`, path);
      assert.equal(code, 125);
      refused.push(`carillon ${path} ${name}`);
    }
  }

  assert.deepEqual(requests, []);
  assert.deepEqual(
    refused.sort(),
    declared.flatMap(([write, own = []]) => own.map((name) => `${write} ${name}`)).sort(),
  );
  assert.match((await cli(['run', 'stop', '--key='])).error, /--key is empty/);
  assert.match((await cli(['run', 'list', '--job', ''])).out, /mail/);
});

test('no command prints a control character from a response', { slow: true }, async () => {
  const { cli, lineOf } = await serveMarked();
  const [raw, escaped]: [string[], string[]] = [[], []];

  for (const [path, command] of clientCommands(await commandTree())) {
    const { out, error } = await cli(lineOf(path, command));
    if (/(?![\n\t])\p{Cc}/u.test(out + error)) raw.push(path);
    if ((out + error).includes('mark\\u001b]0;title\\u0007\\u009b2J')) escaped.push(path);
  }

  assert.deepEqual(raw, []);
  for (const path of ['run show', 'run logs', 'job why', 'queue why', 'job enable'])
    assert.ok(escaped.includes(path), path);
});

test('commands other than backup, which streams a binary file, print only through terminal.ts', () => {
  const folder = packageFile('src/cli');
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter(
    (file) => file.endsWith('.ts') && file !== 'commands/backup/backup-command.ts',
  );

  const writers = files.filter((file) =>
    /std(out|err)\.write\(|console\./.test(readFileSync(join(folder, file), 'utf8')),
  );

  assert.deepEqual(writers, ['commands/common/terminal.ts']);
});

test('escaped JSON keeps its value, and job output is unchanged in a pipe and keeps its colours on a terminal', () => {
  const output = '\x1b[31mred\x1b[0m\r\x1b[K\x1b[2J';
  const written: string[] = [];

  for (const isTTY of [false, true])
    printJobOutput(output, { isTTY, write: (text: string) => written.push(text) } as unknown as NodeJS.WriteStream);

  assert.deepEqual(written, [output, '\x1b[31mred\x1b[0m\r\x1b[K\\u001b[2J']);
  assert.deepEqual(JSON.parse(escapeControls(`[\r\n${JSON.stringify(ESCAPE)}\r]`)), [ESCAPE]);
});

test('every command with --payload-file refuses malformed JSON with its position', {
  slow: true,
}, async () => {
  const { cli, lineOf, home, run, requests } = await serveMarked();
  const [file, payload] = [join(home, 'order.json'), '{\n  "customer": 7,\n}\n'];
  writeFileSync(file, payload);
  const more: Record<string, string[]> = { 'run retry': [run], 'queue schedule': ['c7', '--schedule', '@daily'] };

  for (const [path, command] of clientCommands(await commandTree())) {
    if (!command.options.some(({ long }) => long === '--payload-file')) continue;
    const { error } = await cli([...lineOf(path, command), ...(more[path] ?? []), '--payload-file', file]);

    assert.match(error, /^carillon: .*order\.json is not JSON: .*line 3 column 1.*as a JSON string\n/, path);
    assert.ok(!requests.some((request) => request.includes('customer')), path);
  }

  const errorOf = async (job: string, text: string) => (await cli(['job', 'run', job, '--payload', text])).error;
  assert.match(await errorOf('mail', '[1,]'), /the payload is not JSON: Unexpected token ']'/);
  assert.match(await errorOf('mail', '{"a":'), /the payload is not JSON: Unexpected end/);
  for (const [job, text] of [
    ['mail', 'hello'],
    ['mail', '[1]'],
    ['mail', '"[urgent] hello"'],
    ['dump', payload],
  ] as const)
    assert.doesNotMatch(await errorOf(job, text), /is not JSON/);
});
