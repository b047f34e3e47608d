import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { KubernetesApi } from '../../../src/executors/clients/kubernetes/system-kubernetes-api.ts';
import { follow } from '../../../src/executors/clients/kubernetes/system-kubernetes-follow.ts';
import { executorSuite, LARGE_OUTPUT_BYTES } from '../../suites/executor.ts';
import { run, taskOf, textOf } from '../running.ts';
import { KubernetesWorld, outputOf } from './kubernetes/world.ts';

const world = new KubernetesWorld();
const { cluster, kubeconfig } = world;
before(() => world.start());
after(() => world.close());

executorSuite('kubernetes', {
  create: () => world.newNode(),
  succeeds: () => world.inShell('echo done'),
  fails: () => world.inShell('exit 3'),
  isInvalid: () => taskOf({ kubeconfig }, { executor: 'kubernetes' }),
  hangs: () => world.inShell('sleep 300'),
  timesOut: () => world.inShell('sleep 300', { timeout: '2s' }),
  writesLargeOutput: () => world.inShell(`head -c ${LARGE_OUTPUT_BYTES} /dev/zero`),
});

test("a Kubernetes Job gets the run's environment, and its log and exit code are recorded on the run", async () => {
  const task = world.inShell('echo "$CARILLON_JOB $A"; exit 3', { env: 'A=b', mem_limit: '64MB' });

  const attemptResult = await run(world.node, task);

  assert.equal(textOf(attemptResult), 'job b\n');
  assert.deepEqual(
    [attemptResult.outcome, attemptResult.exitCode, attemptResult.reason],
    ['failed', 3, 'exit status 3'],
  );
  assert.match(JSON.stringify(world.find('jobs', task)), /"limits":\{"memory":"67108864"\}.*/);
  assert.deepEqual([...cluster.tokens], ['Bearer secret']);
});

test('a Job reports its result or a permanent failure in its termination message', async () => {
  const report = (text: string) => `printf '%s\\n' '${text}' >>"$CARILLON_REPORT"`;

  const succeeded = await run(world.node, world.inShell(report('result={"rows": 8}')));
  const failed = await run(world.node, world.inShell(`${report('error=no customer')}; ${report('retry=no')}; exit 3`));

  assert.deepEqual([succeeded.outcome, succeeded.result, textOf(succeeded)], ['succeeded', '{"rows":8}', '']);
  assert.deepEqual([failed.outcome, failed.reason, failed.retryInMs], ['failed', 'no customer', null]);
});

test("CARILLON_REPORT follows a manifest's custom terminationMessagePath", async () => {
  const container = {
    name: 'a',
    image: 'busybox',
    command: ['sh', '-c', 'echo "result=8" >>"$CARILLON_REPORT"'],
    terminationMessagePath: '/dev/said',
  };
  const job = { apiVersion: 'batch/v1', kind: 'Job', spec: { template: { spec: { containers: [container] } } } };
  const task = taskOf({ kubeconfig, manifest: JSON.stringify(job) }, { executor: 'kubernetes' });

  const attemptResult = await run(world.node, task);

  assert.deepEqual([attemptResult.outcome, attemptResult.result], ['succeeded', '8']);
  assert.match(JSON.stringify(world.find('jobs', task)), /"name":"CARILLON_REPORT","value":"\/dev\/said"/);
});

test('a Job or CronJob manifest keeps its labels and settings', async () => {
  const job = `
  metadata: { labels: { team: shop } }
  spec:
    backoffLimit: 2
    template:
      spec:
        containers: [{ name: a, image: busybox, command: [echo, from the manifest] }]
`;
  const jobManifest = `apiVersion: batch/v1\nkind: Job${job.replaceAll('\n  ', '\n')}`;
  const cron = `apiVersion: batch/v1\nkind: CronJob\nmetadata: { name: mine }\nspec:\n  jobTemplate:${job.replaceAll('\n', '\n  ')}`;

  for (const manifest of [jobManifest, cron]) {
    const task = taskOf({ kubeconfig, manifest }, { executor: 'kubernetes' });
    const attemptResult = await run(world.node, task);

    assert.equal(textOf(attemptResult), 'from the manifest\n');
    const [job] = world.find('jobs', task);
    assert.deepEqual([job?.metadata.labels?.['team'], job?.spec.backoffLimit], ['shop', 2]);
  }
});

test('a manifest may have empty documents, but no second resource', async () => {
  const job = `apiVersion: batch/v1
kind: Job
spec:
  template:
    spec:
      containers:
        - name: a
          image: busybox
          command:
            - echo
            - |-
              ---
`;
  const outputOf = async (manifest: string): Promise<string> =>
    textOf(await run(world.node, taskOf({ kubeconfig, manifest }, { executor: 'kubernetes' })));

  assert.equal(await outputOf(`${job}---`), '---\n');
  assert.equal(await outputOf(`---\n# Source: empty.yaml\n---\n${job}--- # end\r\n\r\n---\n`), '---\n');
  assert.match(await outputOf(`${job}---\n---\n# next\n${job}`), /expected a single document/);
});

test('a manifest may have merge keys, and lists that continue without indentation', async () => {
  const manifest = `apiVersion: batch/v1
kind: Job
spec:
  template:
    spec:
      securityContext: &restricted { runAsNonRoot: true }
      containers:
      - name: a
        image: busybox
        securityContext: { <<: *restricted, runAsUser: 1000 }
        command: [echo,
        done]
`;
  const task = taskOf({ kubeconfig, manifest }, { executor: 'kubernetes' });

  assert.equal(textOf(await run(world.node, task)), 'done\n');
  assert.match(JSON.stringify(world.find('jobs', task)), /\{"runAsNonRoot":true,"runAsUser":1000\}/);
});

test("a manifest's octal modes, flags and dates mean what they do to kubectl", async () => {
  const manifest = `apiVersion: batch/v1
kind: Job
spec:
  template:
    metadata: { labels: { optional: yes, mode: "0644" } }
    spec:
      enableServiceLinks: no
      containers: [{ name: a, image: busybox, command: [echo, 2026-01-31, yes] }]
      volumes:
        - name: keys
          secret:
            defaultMode: 0400 # read-only
            items: [{ key: a, path: a, mode: "0755" }, { key: b, path: b, mode: 420 }]
`;
  const task = taskOf({ kubeconfig, manifest }, { executor: 'kubernetes' });

  const attemptResult = await run(world.node, task);

  const sent = JSON.stringify(world.find('jobs', task)).match(/"(?:\w*mode|optional|enableServiceLinks)":[^,}]+/gi);
  assert.deepEqual(sent?.sort(), [
    '"defaultMode":256',
    '"enableServiceLinks":false',
    '"mode":"0644"',
    '"mode":420',
    '"mode":493',
    '"optional":"yes"',
  ]);
  assert.equal(textOf(attemptResult), '2026-01-31 yes\n');
});

test('a manifest is sent as it was written, and the API server is asked to refuse unknown fields', async () => {
  const container = {
    name: 'a',
    image: 'busybox',
    command: ['true'],
    workingDir: ['/a'],
    securityContext: { readOnlyRootFileSystem: true, capabilities: { drop: 'ALL' } },
  };
  const jobTemplate = { backofLimit: 1, spec: { template: { spec: { containers: [container] } } } };
  const manifest = JSON.stringify({ apiVersion: 'batch/v1', kind: 'CronJob', spec: { jobTemplate } });
  const task = taskOf({ kubeconfig, manifest }, { executor: 'kubernetes' });

  await run(world.node, task);

  const sent = JSON.stringify(world.find('jobs', task));
  for (const part of [JSON.stringify(container).slice(0, -1), '"backofLimit":1']) assert.ok(sent.includes(part), sent);
  assert.equal(
    cluster.requests.findLast((request) => request.startsWith('POST')),
    'POST /apis/batch/v1/namespaces/work/jobs?fieldValidation=Strict',
  );
});

test('a manifest is refused if a field that Carillon extends has the wrong type', async () => {
  const container = { name: 'a', image: 'busybox', command: ['true'] };
  const specOf = (first: unknown) => ({ template: { spec: { containers: [first] } } });

  for (const [fields, message] of [
    [{ metadata: { labels: 'team=shop' }, spec: specOf(container) }, 'labels must be a map'],
    [{ metadata: { labels: ['shop'] }, spec: specOf(container) }, 'labels must be a map'],
    [{ spec: specOf({ ...container, env: { DRY_RUN: '1' } }) }, 'env must be a list'],
    [{ spec: specOf('prune') }, 'a container must be a map'],
  ] as const) {
    const manifest = JSON.stringify({ apiVersion: 'batch/v1', kind: 'Job', ...fields });
    const ending = await run(world.node, taskOf({ kubeconfig, manifest }, { executor: 'kubernetes' }));

    assert.deepEqual([ending.reason, textOf(ending).trim()], ['bad configuration', `kubernetes: manifest: ${message}`]);
  }
});

test('a Job is deleted only after the node has stored its result', async () => {
  const node = world.node;
  const task = world.inShell('echo done');
  await run(node, task);
  assert.equal(world.find('jobs', task).length, 1);

  node.stored([task.execution]);

  await world.gone(task);
});

// https://kubernetes.io/docs/concepts/workloads/controllers/ttlafterfinished/
test('a Job with ttlSecondsAfterFinished 0 still reports its outcome', async () => {
  const attemptResult = await run(world.node, world.byManifest('echo done', {}, { ttlSecondsAfterFinished: 0 }));

  assert.deepEqual([attemptResult.outcome, textOf(attemptResult)], ['succeeded', 'done\n']);
});

test('an attempt is lost if its Job is deleted externally', async () => {
  const task = world.inShell('sleep 300');
  const completion = run(world.node, task);
  await world.running(task);

  for (const { metadata } of world.find('jobs', task)) cluster.controllers.delete('jobs', metadata.name, {});
  const attemptResult = await completion;

  assert.deepEqual([attemptResult.outcome, attemptResult.reason], ['lost', 'its Job was deleted before it ended']);
});

test("Carillon clusters that share a namespace do not touch each other's Jobs", async () => {
  const node = world.newNode('one');
  const task = world.inShell('sleep 300');
  const completion = run(node, task);
  await world.running(task);

  const otherResult = await run(world.newNode('other'), { ...world.inShell('echo done'), execution: task.execution });

  assert.deepEqual([otherResult.outcome, textOf(otherResult)], ['succeeded', 'done\n']);
  assert.equal(world.find('jobs', task).length, 2);
  node.cancel(task.execution, 5_000);
  assert.equal((await completion).outcome, 'cancelled');
});

test('a forbidden namespace and a missing kubeconfig are explained in the output', async () => {
  const textFor = async (config: Parameters<typeof world.inShell>[1]) =>
    textOf(await run(world.node, world.inShell('true', config)));

  const [refused, missing] = [await textFor({ namespace: 'other' }), await textFor({ kubeconfig: '/missing/config' })];

  // An account with access to all namespaces gets a 404 instead.
  assert.match(refused, /403 .*other.* is forbidden|404 .*"other" not found/);
  assert.match(missing, /no cluster is configured: there is no \/missing\/config/);
});

test('monitoring of a Kubernetes Job survives API server errors and an expired watch', async () => {
  const task = world.inShell(`${world.gate('outlives')}; echo done`);
  const completion = run(world.node, task);
  await world.running(task);

  cluster.faults.push(503, 'cut', 429);
  // https://kubernetes.io/docs/reference/using-api/api-concepts/#410-gone-responses
  cluster.compact();
  world.open('outlives');
  const attemptResult = await completion;

  assert.deepEqual([attemptResult.outcome, textOf(attemptResult), cluster.faults.length], ['succeeded', 'done\n', 0]);
});

test("a Job's completion is detected even if the service account lacks the `watch` permission", async (context) => {
  context.after(() => cluster.forbidden.clear());
  for (const permission of ['watch jobs', 'watch pods', 'list events']) cluster.forbidden.add(permission);

  const attemptResult = await run(world.node, world.inShell('sleep 1; echo done'));

  assert.deepEqual([attemptResult.outcome, textOf(attemptResult)], ['succeeded', 'done\n']);
});

test("the first container's log is complete, even if the log stream is interrupted", async () => {
  const node = world.node;
  const work = ['sh', '-c', `echo one; echo two; ${world.gate('whole')}; echo three`];
  const containers = [
    { name: 'work', image: 'busybox', command: work },
    { name: 'proxy', image: 'busybox', command: ['echo', 'beside'] },
  ];
  const task = world.byManifest('', { containers });
  const completion = run(node, task);
  await outputOf(node, task, 'one\ntwo\n');

  cluster.kubelet.logs.cut();
  world.open('whole');
  const attemptResult = await completion;

  assert.deepEqual([attemptResult.outcome, textOf(attemptResult)], ['succeeded', 'one\ntwo\nthree\n']);
});

test('a log stream that never closes does not block a finished Job', async (context) => {
  const { logs } = cluster.kubelet;
  logs.isEndless = true;
  context.after(() => {
    logs.isEndless = false;
  });
  const api = new KubernetesApi({ kubeconfig, context: '' });
  const containers = [{ name: 'work', image: 'busybox', command: ['echo', 'done'] }];
  const job = { metadata: { name: 'endless' }, spec: { template: { spec: { containers } } } };
  await api.ask('POST', '/apis/batch/v1/namespaces/work/jobs', job);
  const output: string[] = [];
  const write = (text: string) => void output.push(text);
  const target = { namespace: 'work', name: 'endless' };

  await follow(api, target, { write, signal: new AbortController().signal }, { logEndMs: 1_000, beginMs: 300_000 });

  assert.equal(output.join(''), 'done\ncarillon: timed out waiting for the end of the log\n');
});

test("a dependent job gets its parent job's result in environment variables", async () => {
  const parents = [{ job: 'load', run: 'r', state: 'succeeded', result: '{"rows":7}' }] as const;

  const attemptResult = await run(
    world.node,
    world.inShell('echo "$CARILLON_PARENT_JOB $CARILLON_PARENT_RESULT"', {}, { parents }),
  );

  assert.match(textOf(attemptResult), /^load \{"rows":7\}$/m);
});
