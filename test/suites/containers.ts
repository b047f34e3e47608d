import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { silentLog } from '../../src/base/telemetry.ts';
import { createClientExecutor } from '../../src/executors/clients/client-executor.ts';
import { RemoteWorkExecutor } from '../../src/executors/clients/common/remote-work-executor.ts';
import { BOOT_VARIABLE, OWNER_VARIABLE } from '../../src/executors/clients/container/container-labels.ts';
import { ContainerEngine, containerRemoval } from '../../src/executors/clients/container/system-container-engine.ts';
import type { Task } from '../../src/executors/executor.ts';
import type { Json } from '../../src/jobs/job.ts';
import { run, taskOf, textOf } from '../executors/running.ts';
import { executorSuite, LARGE_OUTPUT_BYTES } from './executor.ts';

const IMAGE = 'carillon-test/busybox:1';
const OWN_NODE = 'one/node /data';

/** What the `container` executor promises, against an engine that has an image with BusyBox under the name `IMAGE`. */
export function containerSuite(name: string, socket: () => string): void {
  const newContainers = (life = 'one', owner = OWN_NODE) => {
    const environment = {
      PATH: process.env['PATH'],
      DOCKER_HOST: `unix://${socket()}`,
      [OWNER_VARIABLE]: owner,
      [BOOT_VARIABLE]: life,
    };
    const clients = createClientExecutor({ environment, log: silentLog });
    return new RemoteWorkExecutor({ clients, ...containerRemoval(environment) });
  };
  const inShell = (line: string, config: Readonly<Record<string, Json>> = {}, change: Partial<Task> = {}): Task =>
    taskOf(
      { image: IMAGE, command: JSON.stringify(['sh', '-c', line]), ...config },
      { executor: 'container', ...change },
    );
  const left = async (): Promise<string> =>
    (await new ContainerEngine({ text: '', socketPath: socket() }).ask('GET', '/containers/json?all=1')).body.trim();

  executorSuite(`${name} container`, {
    create: () => newContainers(),
    succeeds: () => inShell('echo done'),
    fails: () => inShell('exit 3'),
    isBad: () => taskOf({ command: 'echo' }, { executor: 'container' }),
    hangs: () => inShell('sleep 300', {}, { graceMs: 2_000 }),
    timesOut: () => inShell('sleep 300', { timeout: '2s' }, { graceMs: 2_000 }),
    writesMuch: () => inShell(`head -c ${LARGE_OUTPUT_BYTES} /dev/zero`),
  });

  describe(`containers of ${name}`, () => {
    const containers = newContainersLater();

    test('a container gets its run and variables, and its output and exit code are those of the run', async () => {
      const line = 'echo "$CARILLON_JOB $CARILLON_ATTEMPT $A"; echo später >&2; exit 3';

      const ending = await run(containers(), inShell(line, { env: 'A=b' }));

      assert.deepEqual(textOf(ending).split('\n').sort(), ['', 'job 1 b', 'später']);
      assert.deepEqual([ending.outcome, ending.exitCode, ending.reason], ['failed', 3, 'exit status 3']);
      assert.equal(await left(), '[]');
    });

    test('a container reports its progress, its result, and that no other attempt helps', async () => {
      const say = (text: string) => `printf '%s\\n' '${text}' >>"$CARILLON_REPORT"`;

      const done = await run(
        containers(),
        inShell(`${say('progress=40')}; ${say('result={"id": 12345678901234567890}')}`),
      );
      const failed = await run(containers(), inShell(`${say('error=no customer')}; ${say('retry=no')}; exit 3`));
      const typo = await run(containers(), inShell(say('reslut=8')));

      assert.deepEqual([done.outcome, done.result, textOf(done)], ['succeeded', '{"id":12345678901234567890}', '']);
      assert.deepEqual([failed.outcome, failed.reason, failed.retryInMs], ['failed', 'no customer', null]);
      assert.match(textOf(typo), /ignored a line in the report: reslut=8: it must start with one of progress=/);
    });

    test('a stopped container is removed, though it does not heed TERM', async () => {
      const task = inShell("trap '' TERM; echo begun; while :; do sleep 1; done", {}, { graceMs: 3_000 });
      const ended = run(containers(), task);
      const isBegun = () =>
        new Promise<boolean>((resolve) =>
          containers().read({ execution: task.execution, from: 0, bytesMax: 10, waitMs: 500 }, (part) =>
            resolve(part !== null && part.writtenBytes > 0),
          ),
        );
      while (!(await isBegun()));

      containers().cancel(task.execution, 3_000);
      const ending = await ended;

      assert.equal(ending.outcome, 'cancelled');
      assert.equal(await left(), '[]');
    });

    test('what an earlier life of the node has left behind is removed, and what runs is not', async () => {
      const old = newContainers('old');
      const task = inShell('sleep 300');
      const ended = run(old, task);
      while ((await left()) === '[]');

      await containerRemoval({
        DOCKER_HOST: `unix://${socket()}`,
        [OWNER_VARIABLE]: OWN_NODE,
        [BOOT_VARIABLE]: 'old',
      }).removeOld();
      const before = await left();
      await containerRemoval({
        DOCKER_HOST: `unix://${socket()}`,
        [OWNER_VARIABLE]: OWN_NODE,
        [BOOT_VARIABLE]: 'new',
      }).removeOld();
      const ending = await ended;
      await old.close();

      assert.notEqual(before, '[]');
      assert.equal(ending.outcome, 'failed');
      assert.equal(await left(), '[]');
    });

    test('clusters that share an engine leave the containers of one another alone', async () => {
      const other = newContainers('one', 'other/node /data');
      const task = inShell('sleep 300', {}, { graceMs: 0 });
      const ended = run(containers(), task);
      while ((await left()) === '[]');

      const beside = await run(other, { ...inShell('echo done'), execution: task.execution });

      assert.equal(beside.outcome, 'succeeded', textOf(beside));
      assert.notEqual(await left(), '[]');
      containers().cancel(task.execution, 0);
      await ended;
      await other.close();
    });

    test('a program that the image lacks, and an image that nobody has, say so', async () => {
      const unknown = await run(containers(), inShell('', { command: 'missing-program' }));
      const nowhere = await run(containers(), inShell('', { image: 'missing/image:7', pull: 'never' }));

      assert.match(textOf(unknown), /missing-program.*executable file not found/);
      assert.equal(unknown.reason, 'not started');
      assert.match(nowhere.reason, /not (created|started)/);
      assert.equal(await left(), '[]');
    });

    /** The socket is there once the tests run. */
    function newContainersLater(): () => RemoteWorkExecutor {
      let made: RemoteWorkExecutor | undefined;
      after(() => made?.close());
      return () => (made ??= newContainers());
    }
  });
}
