import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { jobView } from '../fake-backend.ts';
import { at, setup } from '../http-transport.ts';
import { node } from '../node-view.ts';

const ADMIN = { authorization: 'Bearer admin-token' };

/** Returns a function that starts runs as an operator. The cluster has one node. */
async function setupOperator(isExposed: boolean) {
  const { call, backend, context } = setup();
  Object.assign(context.access, {
    apiToken: () => 'admin-token',
    exposedNodes: () => new Set(isExposed ? ['n1'] : []),
  });
  backend.nodeItems = [node('n1', 'open')];
  backend.stored.set('tick', jobView('tick'));
  const { json } = await call('POST', '/v1/tokens/operator', { role: 'operator' }, ADMIN);
  backend.submissions.length = 0;
  const headers = { authorization: `Bearer ${at(json, 'token')}` };
  return { backend, start: (path: string, body: object) => call('POST', `${path}?wait=false`, body, headers) };
}

test("an operator's refused command stores neither its payload nor a job", async () => {
  const { backend, start } = await setupOperator(true);
  const payload = randomBytes(700_000).toString('base64');

  for (const path of ['/v1/jobs/tick/run', '/v1/exec']) {
    const { status, text } = await start(path, { command: 'id', payload });
    assert.equal(status, 403, text);
  }

  assert.deepEqual(
    backend.submissions.map(({ intent }) => intent.type),
    [],
  );
});

test("an operator's command, variables and tags are marked from feature level 18, and a payload is not", async () => {
  const { backend, start } = await setupOperator(false);
  const markOf = async (body: object): Promise<unknown> => {
    await start('/v1/jobs/tick/run', body);
    return at(backend.submissions.at(-1)?.intent, 'change.isByOperator');
  };

  for (const body of [{ command: 'id' }, { env: { A: '1' } }, { tags: { role: 'web' } }])
    assert.equal(await markOf(body), true);
  assert.equal(await markOf({ payload: 'text' }), undefined);
  backend.level = 17;
  backend.knownServers = { ...backend.knownServers, level: { featureLevel: 17 } };
  assert.equal(await markOf({ command: 'id' }), undefined);
});
