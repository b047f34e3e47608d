import assert from 'node:assert/strict';
import { test } from 'node:test';
import { jobRow } from '../../src/scheduler/state/core/apply-context.ts';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import { makeJob } from '../scheduler/machine.ts';
import { put, Server } from '../scheduler/server.ts';

const STORED = { command: 'rsync', success_exit_codes: '24', no_retry_exit_codes: 'any' };
const CHANGED = { no_retry_exit_codes: '2' };

for (const type of ['put-job', 'put-jobs'] as const)
  test(`the lists in a job row without \`exitCodesSinceMs\` stay out of its orders until ${type} changes one`, () => {
    const server = new Server();
    server.lead();
    server.hello('agent');
    const uid = put(server, { executorConfig: STORED });
    const { exitCodesSinceMs: _since, ...row } = jobRow(server.machine.state, uid) ?? assert.fail();
    server.machine.state.put(keys.job(uid), row);
    const orderedAfter = (edit: Record<string, string>): unknown => {
      const wanted = { job: makeJob({ executorConfig: { ...STORED, ...edit } }), runOnCreate: false };
      server.submit(type === 'put-job' ? { type, ...wanted } : { type, jobs: [wanted] });
      server.submit({ type: 'run-job', name: 'job' });
      return server.sentTo('agent', 'execute').at(-1)?.items[0]?.config;
    };

    for (const edit of [{}, { cwd: '/srv' }]) assert.deepEqual(orderedAfter(edit), { command: 'rsync', ...edit });
    for (const edit of [CHANGED, { ...CHANGED, cwd: '/srv' }, {}])
      assert.deepEqual(orderedAfter(edit), { ...STORED, ...edit });
  });
