import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { silentLog } from '../../src/base/telemetry.ts';
import { createClientExecutor } from '../../src/executors/clients/client-executor.ts';
import { RemoteWorkExecutor } from '../../src/executors/clients/common/remote-work-executor.ts';
import { BOOT_VARIABLE, OWNER_VARIABLE } from '../../src/executors/clients/container/container-labels.ts';
import { ContainerEngine, containerRemoval } from '../../src/executors/clients/container/system-container-engine.ts';
import type { AttemptSpec } from '../../src/executors/executor.ts';
import type { Json } from '../../src/jobs/job.ts';
import { run, taskOf, textOf } from '../executors/running.ts';
import { executorSuite, LARGE_OUTPUT_BYTES } from './executor.ts';

const IMAGE = 'carillon-test/busybox:1';
const NODE_OWNER = 'one/node /data';

/** Conformance suite for the `container` executor. The engine must have a BusyBox image named `IMAGE`. */
export function containerSuite(name: string, socket: () => string): void {
  const newContainers = (boot = 'one', owner = NODE_OWNER) => {
    const environment = {
      PATH: process.env['PATH'],
      DOCKER_HOST: `unix://${socket()}`,
      [OWNER_VARIABLE]: owner,
      [BOOT_VARIABLE]: boot,
    };
    const clients = createClientExecutor({ environment, log: silentLog });
    return new RemoteWorkExecutor({ clients, ...containerRemoval(environment) });
  };
  const shellTask = (
    script: string,
    config: Readonly<Record<string, Json>> = {},
    overrides: Partial<AttemptSpec> = {},
  ): AttemptSpec =>
    taskOf(
      { image: IMAGE, command: JSON.stringify(['sh', '-c', script]), ...config },
      { executor: 'container', ...overrides },
    );
  const listContainers = async (): Promise<string> =>
    (await new ContainerEngine({ text: '', socketPath: socket() }).ask('GET', '/containers/json?all=1')).body.trim();

  executorSuite(`${name} container`, {
    create: () => newContainers(),
    succeeds: () => shellTask('echo done'),
    fails: () => shellTask('exit 3'),
    isInvalid: () => taskOf({ command: 'echo' }, { executor: 'container' }),
    hangs: () => shellTask('sleep 300', {}, { graceMs: 2_000 }),
    timesOut: () => shellTask('sleep 300', { timeout: '2s' }, { graceMs: 2_000 }),
    writesLargeOutput: () => shellTask(`head -c ${LARGE_OUTPUT_BYTES} /dev/zero`),
  });

  describe(`containers on ${name}`, () => {
    const containers = lazyExecutor();

    test("a container gets the run's environment variables, and its output and exit code are recorded", async () => {
      const script = 'echo "$CARILLON_JOB $CARILLON_ATTEMPT $A"; echo später >&2; exit 3';

      const result = await run(containers(), shellTask(script, { env: 'A=b' }));

      assert.deepEqual(textOf(result).split('\n').sort(), ['', 'job 1 b', 'später']);
      assert.deepEqual([result.outcome, result.exitCode, result.reason], ['failed', 3, 'exit status 3']);
      assert.equal(await listContainers(), '[]');
    });

    test('a container can report progress, a result and a non-retryable error', async () => {
      const report = (text: string) => `printf '%s\\n' '${text}' >>"$CARILLON_REPORT"`;

      const succeeded = await run(
        containers(),
        shellTask(`${report('progress=40')}; ${report('result={"id": 12345678901234567890}')}`),
      );
      const failed = await run(
        containers(),
        shellTask(`${report('error=no customer')}; ${report('retry=no')}; exit 3`),
      );
      const typo = await run(containers(), shellTask(report('reslut=8')));

      assert.deepEqual(
        [succeeded.outcome, succeeded.result, textOf(succeeded)],
        ['succeeded', '{"id":12345678901234567890}', ''],
      );
      assert.deepEqual([failed.outcome, failed.reason, failed.retryInMs], ['failed', 'no customer', null]);
      assert.match(textOf(typo), /ignored a line in the report: reslut=8: it must start with one of progress=/);
    });

    test('a cancelled container is removed even if it ignores SIGTERM', async () => {
      const task = shellTask("trap '' TERM; echo begun; while :; do sleep 1; done", {}, { graceMs: 3_000 });
      const completion = run(containers(), task);
      const hasStarted = () =>
        new Promise<boolean>((resolve) =>
          containers().read({ execution: task.execution, from: 0, bytesMax: 10, waitMs: 500 }, (part) =>
            resolve(part !== null && part.writtenBytes > 0),
          ),
        );
      while (!(await hasStarted()));

      containers().cancel(task.execution, 3_000);
      const result = await completion;

      assert.equal(result.outcome, 'cancelled');
      assert.equal(await listContainers(), '[]');
    });

    test('cleanup removes containers from an earlier incarnation of the node, but not from the current one', async () => {
      const oldExecutor = newContainers('old');
      const task = shellTask('sleep 300');
      const completion = run(oldExecutor, task);
      while ((await listContainers()) === '[]');

      await containerRemoval({
        DOCKER_HOST: `unix://${socket()}`,
        [OWNER_VARIABLE]: NODE_OWNER,
        [BOOT_VARIABLE]: 'old',
      }).removeOld();
      const before = await listContainers();
      await containerRemoval({
        DOCKER_HOST: `unix://${socket()}`,
        [OWNER_VARIABLE]: NODE_OWNER,
        [BOOT_VARIABLE]: 'new',
      }).removeOld();
      const result = await completion;
      await oldExecutor.close();

      assert.notEqual(before, '[]');
      assert.equal(result.outcome, 'failed');
      assert.equal(await listContainers(), '[]');
    });

    test("clusters that share an engine do not touch each other's containers", async () => {
      const otherCluster = newContainers('one', 'other/node /data');
      const task = shellTask('sleep 300', {}, { graceMs: 0 });
      const completion = run(containers(), task);
      while ((await listContainers()) === '[]');

      const otherResult = await run(otherCluster, { ...shellTask('echo done'), execution: task.execution });

      assert.equal(otherResult.outcome, 'succeeded', textOf(otherResult));
      assert.notEqual(await listContainers(), '[]');
      containers().cancel(task.execution, 0);
      await completion;
      await otherCluster.close();
    });

    test('a missing executable or image fails the run with a reason', async () => {
      const missingProgram = await run(containers(), shellTask('', { command: 'missing-program' }));
      const missingImage = await run(containers(), shellTask('', { image: 'missing/image:7', pull: 'never' }));

      assert.match(textOf(missingProgram), /missing-program.*executable file not found/);
      assert.equal(missingProgram.reason, 'not started');
      assert.match(missingImage.reason, /not (created|started)/);
      assert.equal(await listContainers(), '[]');
    });

    /** Creates the executor on first use, because the socket exists only once the tests run. */
    function lazyExecutor(): () => RemoteWorkExecutor {
      let executor: RemoteWorkExecutor | undefined;
      after(() => executor?.close());
      return () => (executor ??= newContainers());
    }
  });
}
