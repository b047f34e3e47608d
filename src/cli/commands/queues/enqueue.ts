/** `carillon queue enqueue`: like `job run`, but waits only on request. */
import type { Command } from 'commander';
import { RUN_TIMEOUT } from '../../../client/client.ts';
import { addPayloadFlags, withPayloadFile } from '../common/override-flags.ts';
import { sessionAction } from '../common/session.ts';
import { addEnqueueFlags } from '../job/enqueue-flags.ts';
import { type RunFlags, runJob } from '../job/run.ts';

export function addQueueEnqueue(queue: Command): void {
  const enqueue = queue
    .command('enqueue')
    .description('enqueue a run and print its ID')
    .argument('<name>', 'queue name');
  addEnqueueFlags(addPayloadFlags(enqueue));
  enqueue
    .option('--wait', 'wait for the run, and print its output like carillon job run')
    .option('--timeout <duration>', 'how long --wait waits; the run continues after the timeout', RUN_TIMEOUT)
    .option('--request-id <id>', 'idempotency key: repeating the command with this ID enqueues no new run')
    .option('--retry-failed', 'with --request-id: retry if the earlier run failed or was cancelled')
    .addHelpText(
      'after',
      `\nExamples:\n  carillon queue enqueue thumbnails --payload cat.jpg --wait\n  carillon queue enqueue mail --payload '{"customer": 7}' --delay 1h`,
    );
  sessionAction<RunFlags>(enqueue, (session, flags, name) =>
    runJob(session, name, { ...withPayloadFile(flags), wait: flags.wait === true }),
  );
}
