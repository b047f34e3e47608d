import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { writeContexts } from '../../../../src/cli/commands/common/contexts.ts';
import { resolveTarget } from '../../../../src/cli/commands/common/target.ts';

const STAGING = { name: 'staging', url: 'nats://bus:4222', cluster: 'staging', token: 'staging-token' };
const resolve = (flags: object) => resolveTarget(flags, assert.fail);

/** Saves two contexts, and replaces the environment. */
function setup(context: TestContext, variables: NodeJS.ProcessEnv): void {
  const [{ env }, directory] = [process, mkdtempSync(join(tmpdir(), 'carillon-'))];
  process.env = { XDG_CONFIG_HOME: directory, ...variables };
  context.after(() => {
    process.env = env;
    rmSync(directory, { recursive: true });
  });
  writeContexts({ contexts: [STAGING, { name: 'bare', url: 'http://bare:8080' }] });
}

test('--context beats the variables of another cluster, whose token is not sent', (context) => {
  setup(context, { CARILLON_URL: 'bus:4222', CARILLON_CLUSTER: 'prod', CARILLON_TOKEN: 'prod-token' });

  const [staging, bare] = [resolve({ context: 'staging' }), resolve({ context: 'bare' })];

  assert.deepEqual([staging.url, staging.cluster, staging.token], ['nats://bus:4222', 'staging', 'staging-token']);
  assert.deepEqual([bare.url, bare.cluster, bare.token], ['http://bare:8080', undefined, undefined]);
  assert.equal(resolve({ context: 'staging', cluster: 'test' }).cluster, 'test');
});

test('`CARILLON_TOKEN` applies with --context only if the context has no credential', (context) => {
  setup(context, { CARILLON_TOKEN: 'my-token' });

  const tokens = ['staging', 'bare'].map((name) => resolve({ context: name }).token);

  assert.deepEqual(tokens, ['staging-token', 'my-token']);
});

test("--url beats `CARILLON_CONTEXT`, and does not get the context's credential", (context) => {
  setup(context, { CARILLON_CONTEXT: 'staging' });

  const { url, token } = resolve({ url: 'other:8080' });

  assert.deepEqual([url, token], ['http://other:8080', undefined]);
});

test('two flags or two variables that disagree are refused, without showing a password', (context) => {
  setup(context, { CARILLON_CONTEXT: 'staging', CARILLON_URL: 'http://ann:secret@prod:8080' });

  assert.throws(() => resolve({}), /CARILLON_CONTEXT selects nats:..bus:4222, but CARILLON_URL is http:..prod:8080: /);
  assert.throws(
    () => resolve({ context: 'bare', url: 'other:8080' }),
    /--context selects .*, but --url is http:..other/,
  );
  process.env['CARILLON_URL'] = 'bus:4222';
  assert.equal(resolve({}).token, 'staging-token');
  process.env['CARILLON_CLUSTER'] = 'prod';
  assert.throws(() => resolve({}), /CARILLON_CONTEXT selects cluster staging, but CARILLON_CLUSTER is prod: /);
});
