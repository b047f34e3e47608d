import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { resolveAddress, writeContexts } from '../../../../src/cli/commands/common/contexts.ts';
import { connectionFlags } from '../../../../src/cli/commands/common/server-address.ts';

/** Saves the context `staging`, and replaces the environment. */
function setup(context: TestContext, variables: NodeJS.ProcessEnv): void {
  const [{ env }, directory] = [process, mkdtempSync(join(tmpdir(), 'carillon-'))];
  process.env = { XDG_CONFIG_HOME: directory, ...variables };
  context.after(() => {
    process.env = env;
    rmSync(directory, { recursive: true });
  });
  writeContexts({ contexts: [{ name: 'staging', url: 'nats://bus:4222', cluster: 'staging' }] });
}

test("`CARILLON_CLUSTER` conflicts with another cluster on the context's NATS, unless the flag is given", (context) => {
  setup(context, { CARILLON_URL: 'bus:4222', CARILLON_CLUSTER: 'prod' });

  const { address, conflict } = resolveAddress({ context: 'staging' });

  assert.equal(connectionFlags(address), ' --context staging --cluster prod');
  assert.deepEqual(conflict, {
    context: 'staging',
    variable: 'CARILLON_CLUSTER',
    saved: 'cluster staging at nats://bus:4222',
    used: 'cluster prod at nats://bus:4222',
  });
  assert.equal(resolveAddress({ context: 'staging', cluster: 'prod' }).conflict, undefined);
});

test("another spelling of the context's address is no conflict", (context) => {
  setup(context, { CARILLON_URL: 'bus:4222', CARILLON_CLUSTER: 'staging' });

  assert.deepEqual(resolveAddress({ context: 'staging' }), { address: { context: 'staging' } });
});

test('the address in use is shown without its password, and quoted for the shell', (context) => {
  setup(context, { CARILLON_URL: 'http://ann:secret@[::1]:8080' });

  const { address, conflict } = resolveAddress({ context: 'staging' });

  assert.deepEqual([conflict?.used, connectionFlags(address)], ['http://[::1]:8080', " --url 'http://[::1]:8080'"]);
});
