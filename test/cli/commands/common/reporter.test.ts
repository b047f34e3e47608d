import assert from 'node:assert/strict';
import { test } from 'node:test';
import { freePort } from '../../../helpers/free-port.ts';
import { carillon, serve } from '../../cli.ts';

test("with --json, each error is one JSON line with the server's error code", async () => {
  const { cli } = await serve();
  const list =
    '[{"name":"a","schedule":"* 3 * * *","command":"true"},{"name":"b","schedule":"never","command":"true"}]';

  const missingJob = await cli(['job', 'get', 'a', '--json']);
  const missingFile = await cli(['job', 'put', 'nowhere.json', '--json']);
  const partlyStored = await cli(['job', 'put', '-', '--json'], list);
  const unreachable = await carillon(['job', 'list', '--json', '--url', `http://127.0.0.1:${await freePort()}`]);

  const parseJsonLines = (text: string) =>
    text
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line));
  assert.deepEqual([missingJob.code, missingFile.code, partlyStored.code, unreachable.code], [125, 125, 125, 125]);
  assert.deepEqual(parseJsonLines(missingJob.error), [{ code: 'not-found', message: "there is no job 'a'" }]);
  assert.deepEqual(parseJsonLines(missingFile.error), [
    { code: 'invalid', message: 'job file nowhere.json: there is no such file' },
  ]);
  const [warning, refused, summary] = parseJsonLines(partlyStored.error);
  assert.match(warning.warning, /^job a: '\* 3 \* \* \*' fires/);
  assert.match(refused.message, /^job b: /);
  assert.deepEqual(summary, { code: 'invalid', message: '1 job is stored, 1 is refused' });
  assert.equal(parseJsonLines(unreachable.error)[0].code, 'no-leader');
});

test('a command suggested in a server error is printed with the --url that the user passed', async () => {
  const { url, backend } = await serve();
  const known = [{ node: 'a'.repeat(32), name: 's1' }];
  backend.knownServers = { ...backend.knownServers, known };

  const { error } = await carillon(['cluster', 'add', 's1', '--url', url]);

  assert.match(error, new RegExp(`see carillon cluster status --url ${url}; .* cluster promote --url ${url} s1\\n$`));
});
