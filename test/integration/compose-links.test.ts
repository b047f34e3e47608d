/** The links of a server or the CLI with the environment of a Compose file lead to the load balancer's published port. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import { parse } from 'yaml';
import { shellQuote } from '../../src/jobs/options/split-words.ts';
import { carillon, MAIN_COMMAND, startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { startWebReceiver } from '../helpers/web-receiver.ts';

type Services = Readonly<Record<string, { environment: Readonly<Record<string, string>>; ports?: readonly string[] }>>;

async function servicesOf(file: string, port?: string): Promise<Services> {
  const text = await readFile(join(projectRoot(), file), 'utf8');
  return parse(text.replace(/\$\{CARILLON_UI_PORT:-(\d+)\}/g, port ?? '$1'), { merge: true }).services;
}

async function notificationWith(context: TestContext, settings: object): Promise<string> {
  const url = (await servicesOf('compose.yaml', '9000'))['s1']?.environment['CARILLON_LINK_URL'] ?? '';
  const config = join(await temporaryDirectory(), 'settings.json');
  await writeFile(config, JSON.stringify(settings));
  const slack = await startWebReceiver();
  context.after(() => slack.close());
  const node = await startDevNode({ args: ['--config', config], environment: { CARILLON_LINK_URL: url } });
  context.after(() => node.stop());
  await node.cli('notification', 'add', 'ops', '--slack', slack.url, '--on', 'all-problems');
  await node.call('POST', '/v1/jobs', { body: { name: 'pay', schedule: '@manually', command: 'false' } });
  await node.call('POST', '/v1/jobs/pay/run');
  return until('a notification', async () => slack.requests.find(({ body }) => body.includes('/jobs/pay'))?.body);
}

test("every server of each Compose file links to the load balancer's port", async () => {
  for (const file of ['compose.yaml', 'deploy/compose.yaml', 'deploy/compose.tls.yaml'])
    for (const port of [undefined, '9000']) {
      const services = await servicesOf(file, port);
      const isOverlay = file.includes('tls');
      const url = `${isOverlay ? 'https://localhost' : 'http://127.0.0.1'}:${port ?? 8080}`;

      for (const name of ['s1', 's2', 's3']) assert.equal(services[name]?.environment['CARILLON_LINK_URL'], url);
      if (!isOverlay) assert.deepEqual(services['balancer']?.ports, [`127.0.0.1:${port ?? 8080}:8080`]);
    }
});

test('a notification links to the published port', async (context) => {
  assert.match(await notificationWith(context, {}), /http:\/\/127\.0\.0\.1:9000\/ui\/jobs\/pay/);
});

test('a public-url in the settings file takes precedence over the Compose file', async (context) => {
  const body = await notificationWith(context, { 'public-url': 'https://jobs.example.org' });

  assert.match(body, /https:\/\/jobs\.example\.org\/ui\/jobs\/pay/);
});

test("the CLI's help links to the published port in each container that Compose runs it in", async () => {
  for (const [file, service, root] of [
    ['compose.yaml', 'cli', 'http://127.0.0.1:9000'],
    ['deploy/compose.yaml', 's1', 'http://127.0.0.1:9000'],
    ['deploy/compose.tls.yaml', 's1', 'https://localhost:9000'],
  ] as const) {
    const { CARILLON_URL = '', CARILLON_LINK_URL = '' } = (await servicesOf(file, '9000'))[service]?.environment ?? {};

    const { out } = await carillon(['job', '--help'], { CARILLON_URL, CARILLON_LINK_URL });

    assert.equal(out.trimEnd().split(' ').at(-1), `${root}/ui/manual/jobs.html`, file);
  }
});

test('the CLI prefers the public URL for links, and ignores one that is not a web address', async () => {
  for (const [url, root] of [
    ['https://jobs.example.org/cron/', 'https://jobs.example.org/cron'],
    ['nonsense', 'http://127.0.0.1:9000'],
  ] as const) {
    const { out } = await carillon(['--help'], {
      CARILLON_PUBLIC_URL: url,
      CARILLON_LINK_URL: 'http://127.0.0.1:9000',
    });

    assert.ok(out.includes(` ${root}/ui/manual/`), out);
  }
});

test('on a terminal, a warning links to the published port instead of the server', async (context) => {
  const node = await startDevNode();
  context.after(() => node.stop());
  const { CARILLON_LINK_URL } = (await servicesOf('compose.yaml', '9000'))['cli']?.environment ?? {};
  const command = [
    ...MAIN_COMMAND,
    'job',
    'add',
    'dump',
    '--schedule',
    '@yearly',
    '--command',
    'pg_dump shop && gzip shop.sql; echo done',
  ];

  const { stdout } = await promisify(execFile)('script', ['-qec', command.map(shellQuote).join(' '), '/dev/null'], {
    env: { ...process.env, CARILLON_URL: node.url, CARILLON_LINK_URL },
  });

  assert.match(stdout, /see http:\/\/127\.0\.0\.1:9000\/ui\/manual\//);
});
