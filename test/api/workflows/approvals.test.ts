/** Approvals of busy jobs, across teams, and after objections, through the API of a virtual cluster. */
import assert from 'node:assert/strict';
import type { WholeWorkflowRun } from '../../../src/api/workflows/schemas.ts';
import { workflowText } from '../../../src/cli/commands/workflow/workflow-text.ts';
import { test } from '../../helpers/slow.ts';
import { at, type Reply } from '../http-transport.ts';
import { statesOf, workflowFixture } from '../workflow-fixture.ts';

const OPS = { metadata: { team: 'ops' } };
const GATE = { after: 'build', approve_within: '1h', ...OPS };

const warningOf = ({ headers }: Reply): string => String(headers['carillon-warning'] ?? '');

async function setup(jobs: Record<string, object> = {}) {
  const fixture = await workflowFixture({ build: {}, deploy: GATE, ...jobs });
  const decide = (id: string, as = 'approved') => fixture.call('POST', `/v1/workflows/${id}/mark?step=deploy&as=${as}`);
  const release = async () => (await fixture.run('build')).id;
  return { ...fixture, decide, release };
}

async function setupTeams(jobs: Record<string, object>) {
  const fixture = await setup(jobs);
  const token = at(await fixture.ok('POST', '/v1/tokens/ops', { role: 'operator', labels: OPS.metadata }), 'token');
  const asOps = async (method: string, path: string) => {
    const reply = await fixture.call(method, `/v1/${path}`, undefined, { authorization: `Bearer ${token}` });
    assert.doesNotMatch(reply.text + warningOf(reply), /build|lint|unreleased/, path);
    return reply;
  };
  return { ...fixture, asOps };
}

for (const [concurrency, admitted] of [
  ['forbid', 1],
  ['queue', 2],
] as const)
  test(`an approval stays open while concurrency ${concurrency} would skip the step`, { slow: true }, async () => {
    const { release, decide, slow, get, cluster } = await setup({ deploy: { ...GATE, concurrency } });
    slow.add('deploy');
    let previous = '';
    for (let count = 0; count < admitted; count += 1) {
      previous = await release();
      assert.equal((await decide(previous)).status, 200);
    }
    const id = await release();
    const before = await get(id);

    assert.match((await decide(id)).text, /cannot run now \(overlap\); the request stays open/);

    assert.deepEqual(await get(id), before);
    await get(previous, 'wait=50s');
    await decide(id);
    assert.equal((await get(id, 'wait=30s')).state, 'succeeded');
    cluster.replica.check();
  });

test('the last five rejections survive every kind of retry, and the next approver is warned', {
  slow: true,
}, async () => {
  const { release, decide, ok, get } = await setup();
  const id = await release();

  for (const [number, query] of ['', '', '', 'from=build', 'only=deploy', ''].entries()) {
    await decide(id, `rejected&reason=objection-${number}`);
    await ok('POST', `/v1/workflows/${id}/retry?${query}`);
    await get(id, 'wait=1s');
  }

  assert.match(workflowText(await get(id), 0), /previously rejected.*objection-5/);
  assert.match(warningOf(await decide(id)), /previously rejected.*objection-5/);
  const { rejections = [], state } = (await get(id, 'wait=2s')).steps[1] ?? {};
  assert.deepEqual([state, rejections.map(({ reason }) => reason.at(-1)).join('')], ['succeeded', '12345']);
});

test('an approver is warned if a later workflow run has run the job, unless that run failed', {
  slow: true,
}, async () => {
  const { release, decide, get, failing } = await setup();
  const [first, second, third] = [await release(), await release(), await release()];
  failing.add('deploy');
  await decide(third);
  await get(third, 'wait=2s');
  failing.clear();

  assert.equal(warningOf(await decide(second)), '');
  await get(second, 'wait=2s');

  assert.equal((await get(first)).steps[1]?.superseded_by, second);
  assert.match(warningOf(await decide(first)), new RegExp(`later workflow run ${second}`));
});

test('adding approve_within warns about the runs that will start or continue without an approval', async () => {
  const { put, ok } = await setup({ deploy: { after: 'build' } });
  assert.deepEqual(await put({ deploy: GATE }, 'POST /v1/plan'), {});
  await ok('POST', '/v1/jobs/deploy/run?wait=false', { delay: '1h' });

  for (const route of ['POST /v1/plan', 'PUT /v1/jobs'])
    assert.match((await put({ deploy: GATE }, route))['deploy'] ?? '', /1 existing run will start or continue without/);

  assert.deepEqual(await put({ deploy: GATE }), {});
});

test("a team finds and answers its approval request in another team's workflow run, and can do nothing more", {
  slow: true,
}, async () => {
  const { release, asOps, failing } = await setupTeams({
    build: { inputs: { product: 'unreleased' } },
    lint: { after: 'build' },
    verify: { after: 'deploy', ...OPS },
  });
  failing.add('lint');
  const [rejected, id] = [await release(), await release()];
  assert.equal((await asOps('POST', `workflows/${rejected}/mark?step=deploy&as=rejected`)).status, 200);
  for (const path of ['attention', 'workflows?state=waiting&steps=true', 'workflows?job=deploy'])
    assert.match((await asOps('GET', path)).text, new RegExp(id), path);

  assert.equal((await asOps('POST', `workflows/${id}/mark?step=deploy&as=approved`)).status, 200);

  const finished = (await asOps('GET', `workflows/${id}?wait=2s`)).json as WholeWorkflowRun;
  assert.deepEqual([finished.state, statesOf(finished)], ['succeeded', 'deploy succeeded, verify succeeded']);
  for (const path of ['cancel', 'retry', 'retry?from=deploy', 'retry?only=deploy', 'mark?step=deploy&as=succeeded'])
    assert.equal((await asOps('POST', `workflows/${rejected}/${path}`)).status, 403, path);
  assert.equal((await asOps('POST', `workflows/${id}/mark?step=depoly&as=approved`)).status, 404);
  assert.match((await asOps('GET', 'audit?job=deploy&operation=workflow-mark')).text, /approved/);
  assert.deepEqual(at((await asOps('GET', 'workflows')).json, 'items'), []);
});

test("a team cannot answer an approval request if another team's job descends from the step", async () => {
  const { release, asOps, get } = await setupTeams({ verify: { after: 'deploy', ...OPS }, lint: { after: 'verify' } });
  const id = await release();

  for (const as of ['approved', 'rejected'])
    assert.match((await asOps('POST', `workflows/${id}/mark?step=deploy&as=${as}`)).text, /would be affected/);

  assert.equal((await get(id)).steps[1]?.awaits_approval, true);
});
