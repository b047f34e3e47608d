/** The Celery migration guide, and its example project under both systems. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { celeryEnvironment } from '../../bench/celery/environment.ts';
import { ChildGroup } from '../../bench/child-group.ts';
import { findRedis } from '../../bench/debian-programs.ts';
import { startRedis } from '../../bench/queues/databases.ts';
import { runProgram } from '../clients/programs.ts';
import { startDevNode } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';

const EXAMPLE = join(projectRoot(), 'examples/from-celery');
const README = await readFile(join(EXAMPLE, 'README.md'), 'utf8');
const GUIDE = await readFile(join(projectRoot(), 'docs/clients/celery.md'), 'utf8');

const program = await findRedis();
assert.ok(program, 'Redis is neither installed nor available from Debian');
const bin = await celeryEnvironment();
const python = join(bin, 'python');
const [redis, node] = await Promise.all([startRedis(program), startDevNode()]);
after(() => redis.close());
const servers = { REDIS_URL: redis.urls[0] ?? '', CARILLON_URL: node.url, CARILLON_TOKEN: '' };

for (const system of ['celery', 'carillon'])
  test(`the Django project prints its documented results under ${system}`, async (context) => {
    const group = await ChildGroup.open();
    context.after(() => group.close());
    const environment = { ...servers, SHOP_DB: join(group.directory, 'shop.sqlite3') };
    const manage = (...args: string[]) => runProgram([python, 'manage.py', ...args], { cwd: EXAMPLE, environment });
    const [worker = '', ...args] = new RegExp(`^.*with_${system}.*(?= &$)`, 'm').exec(README)?.[0].split(' ') ?? [];
    await manage('migrate', '--run-syncdb');
    group.start('worker', [join(bin, worker), ...args], { cwd: EXAMPLE, env: environment });

    const { out } = await manage('try_tasks', system).catch((error) => assert.fail(`${error}\n${group.stderrTail()}`));

    assert.equal(out, codeBlocks(README, 'text')[0]);
  });

test('the example and the calls in the guide for Celery users work', async () => {
  const [, example = ''] = codeBlocks(GUIDE, 'python');
  const calls = [...GUIDE.matchAll(/`((?:client|mail|send)\.(?!delay)[^`]*)`/g)].map(([, call]) => `print(${call})`);
  assert.ok(calls.length >= 9, calls.join('\n'));
  const script = [example, 'report = mail.type("report")(lambda _: None)', 'mail.work()', ...calls, 'client.close()'];

  const { out } = await runProgram([python, '-c', script.join('\n')], { environment: servers });

  assert.match(out, /^sent to ada$/m);
});

function codeBlocks(page: string, language: string): string[] {
  return [...page.matchAll(new RegExp(`^\`{3}${language}\n(.*?)^\`{3}`, 'gms'))].map(([, block = '']) => block);
}
