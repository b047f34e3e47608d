/** The manual's recipe for using one job file in staging and production. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { temporaryDirectory } from '../../../helpers/dev-node.ts';
import { projectRoot } from '../../../helpers/project-root.ts';
import { test } from '../../../helpers/slow.ts';
import { virtualCli } from '../../virtual-cli.ts';

/** Runs the recipe's last command, and returns the file that it gives to `carillon apply`. */
async function render(prelude: string) {
  const page = await readFile(join(projectRoot(), 'docs/jobs-in-git.md'), 'utf8');
  const [, template = '', recipe = ''] =
    /## Staging and production\n.*?```yaml\n(.*?)```.*?```sh\n[^\n]*\n(.*?)```/s.exec(page) ?? assert.fail('no recipe');
  const cwd = await temporaryDirectory();
  await writeFile(join(cwd, 'jobs.template'), template);
  const script = `carillon() { cat "$3"; }\nexport day=leaked\n${prelude}\n${recipe}`;
  return {
    template,
    ...spawnSync('sh', ['-c', script], { cwd, encoding: 'utf8', env: { PATH: process.env['PATH'] } }),
  };
}

test('the recipe fills in the host, and leaves shell variables and secrets alone', { slow: true }, async () => {
  const { cli, get } = await virtualCli();
  const { stdout, stderr } = await render('DEPLOY_HOST=staging.example.com');

  const { code, error } = await cli('apply -f -', stdout);

  assert.equal(code, 0, stderr + error);
  assert.doesNotMatch(error, /not replaced/);
  assert.equal(
    await get('/v1/jobs/sync', 'executor_config.url'),
    `https://staging.example.com/sync?key=\${secret:key}`,
  );
  assert.match(String(await get('/v1/jobs/fetch', 'executor_config.command')), /staging.example.com\/\$\{day\}\.csv/);
});

test('the recipe fails, and applies nothing, if the variable is unset or empty', { slow: true }, async () => {
  for (const prelude of ['', 'export DEPLOY_HOST=']) {
    const { status, stdout, stderr } = await render(prelude);

    assert.notEqual(status, 0);
    assert.equal(stdout, '');
    assert.match(stderr, /DEPLOY_HOST/);
  }
});

test('applying the template itself warns about the variable in the URL', { slow: true }, async () => {
  const { cli } = await virtualCli();
  const { template } = await render('');

  const { error } = await cli('apply -f -', template);

  assert.deepEqual(error.match(/job \w+: .* not replaced/g), [
    `job sync: \${DEPLOY_HOST} in executor_config.url is not replaced`,
  ]);
});

test('a variable in a URL gets a warning in each of its spellings, but a secret does not', { slow: true }, async () => {
  const { post } = await virtualCli();

  for (const [url, expected] of [
    [`https://example.com/\${TARGET}/sync`, `\${TARGET}`],
    [`https://example.com/\${target:-staging}`, `\${target:-staging}`],
    ['https://$API_HOST/sync', '$API_HOST'],
    [`https://\${secret:host}/\${TARGET}`, `\${TARGET}`],
    [`https://example.com/?key=\${secret:key}`, undefined],
    ['https://example.com/odata?$filter=a&$top=1', undefined],
    ['https://me:pa$SWORD@example.com/', undefined],
  ] as const) {
    const job = { name: 'a', schedule: '@daily', executor: 'http', executor_config: { method: 'GET', url } };

    const { status, text } = await post('/v1/check', job);

    assert.equal(status, 200, text);
    assert.equal(/"([^" ]+) in executor_config.url is not replaced/.exec(text)?.[1], expected, url);
  }
});
