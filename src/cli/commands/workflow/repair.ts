/** `carillon workflow retry`, `mark`, `approve` and `reject`: the commands that make a workflow run continue. */
import type { Command } from 'commander';
import type { RetriedWorkflow } from '../../../api/workflows/schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { RUN_TIMEOUT } from '../../../client/client.ts';
import { stepsOf } from '../../../client/scans.ts';
import type { AnswerOf } from '../../../client/typed-call.ts';
import { describeMark, type MarkKind } from '../../../jobs/workflows/workflow.ts';
import { JOB_FAILED } from '../../exit-codes.ts';
import { AS_SCHEDULED, retryQuery } from '../common/bulk-action.ts';
import { table } from '../common/output.ts';
import { answerOf, type ClientFlags, definedFields, type Session, sessionAction } from '../common/session.ts';
import type { Reply } from '../common/typed-calls.ts';
import { readTimeout } from '../run/wait.ts';
import { EXIT_STATUS, ID, TIMEOUT } from './arguments.ts';
import { waitForWorkflow } from './wait.ts';

interface WaitFlags extends ClientFlags {
  readonly wait?: boolean;
  readonly timeout: string;
}

interface RetryFlags extends WaitFlags {
  readonly from?: string;
  readonly only?: string;
  readonly job?: string;
  readonly date?: string;
  readonly state?: string;
  readonly asScheduled?: boolean;
  readonly dryRun?: boolean;
}

export function addRetry(workflow: Command): void {
  const retry = workflow
    .command('retry')
    .description('retry the failed, cancelled and skipped jobs, and then run their descendants')
    .argument('[id]', ID)
    .option('--from <job>', 'retry this job and its descendants instead, even if they succeeded')
    .option('--only <job>', 'retry only this job, without its descendants')
    .option('--job <root>', 'instead of an ID: retry the failed workflow runs of this root job')
    .option('--date <period>', 'with --job: their logical dates, such as 2026-12-01..2026-12-07')
    .option('--state <state>', 'with --job: failed (default), or incomplete for those with skipped steps')
    .option(...AS_SCHEDULED)
    .option('--dry-run', 'with --job: list the workflow runs that would be retried, and change nothing')
    .addHelpText('after', '\nThe jobs get the same logical time, inputs and parent results.');
  sessionAction<RetryFlags>(withWait(retry), async (session, flags, id) => {
    const { from, only, job, date } = flags;
    readTimeout(flags.timeout);
    if ((id ?? from ?? only) === undefined && job !== undefined && date !== undefined)
      return retryPeriod(session, { ...flags, job, date });
    if (id === undefined || (job ?? date ?? flags.state) !== undefined)
      throw new CodedError('invalid', 'specify either an ID, optionally with --from or --only, or --job and --date');
    if (flags.dryRun) throw new CodedError('invalid', '--dry-run can only be used with --job and --date');
    const reply = await session.ask({
      operation: 'workflow-retry',
      id,
      query: { ...definedFields({ from, only }), ...retryQuery(flags) },
    });
    const { steps, changed_steps: changed = 0 } = answerOf(reply);
    const blocked = steps.find((step) => step.job === (from ?? only) && step.state === 'upstream-failed');
    const flag = only === undefined ? '--from' : '--only';
    if (blocked !== undefined)
      session.warn(`job ${blocked.job} cannot run: ${blocked.why}; omit ${flag} to retry the failed jobs too`);
    return report(session, flags, reply, `retrying ${pluralize(changed, 'step')}`);
  });
}

/** Exits with status 1 if a workflow run was refused or, with `--wait`, did not succeed. Superseded ones do not count. */
async function retryPeriod(
  session: Session,
  { job, date, state, wait, timeout, dryRun }: RetryFlags & { readonly job: string; readonly date: string },
): Promise<number> {
  const startedMs = performance.now();
  const items: RetriedWorkflow[] = [];
  const call = {
    operation: 'workflow-retry-many',
    name: job,
    query: { date, ...definedFields({ state }), ...(dryRun && { preview: 'true' }) },
  } as const;
  for await (const page of stepsOf<AnswerOf<'workflow-retry-many'>>(session.ask, call)) {
    items.unshift(...page.items);
    if (page.next !== null) session.note(`${pluralize(items.length, 'workflow run')} so far`);
  }
  const retriedText = ({ changed_steps: steps }: RetriedWorkflow): string =>
    dryRun ? 'would be retried' : `retrying ${pluralize(steps, 'step')}`;
  const rows = items.map((item) => [
    item.id,
    item.logical_date,
    item.refused === null ? retriedText(item) : `not retried: ${item.refused}`,
  ]);
  const text = table(['WORKFLOW RUN', 'DATE', 'RESULT'], rows, `no ${state ?? 'failed'} workflow runs in this period`);
  session.print(session.isJson ? `${JSON.stringify({ items, next: null })}\n` : text);
  if (items.length === 0 && state === undefined && !session.isJson)
    session.note('to retry workflow runs with skipped steps, add --state incomplete');
  if (dryRun) {
    session.note(
      `dry run: ${pluralize(items.filter(({ refused }) => refused === null).length, 'workflow run')} would be retried`,
    );
    return 0;
  }
  let code = 0;
  for (const { id, refused } of items.filter((item) => item.superseded_by === null)) {
    if (wait && refused === null && !session.isJson) session.print('\n');
    if (refused !== null || (wait && (await waitForWorkflow(session, id, timeout, startedMs)) !== 0)) code = JOB_FAILED;
  }
  return code;
}

const MARK_COMMANDS = [
  ['mark', undefined, 'mark an unsuccessful step as succeeded or skipped, and continue with its descendants'],
  ['approve', 'approved', 'start a step that is waiting for an approval'],
  ['reject', 'rejected', 'cancel a step that is waiting for an approval'],
] as const;

export function addMarks(workflow: Command): void {
  for (const [name, fixed, description] of MARK_COMMANDS) {
    const command = workflow
      .command(name)
      .description(description)
      .argument('<id>', ID)
      .argument('<job>', 'the job of the step')
      .option('--reason <text>', 'why; shown with your name on the step and in the audit log');
    if (fixed === undefined) command.option('--as <outcome>', 'succeeded or skipped', 'succeeded');
    sessionAction<WaitFlags & { readonly as: string; readonly reason?: string }>(
      withWait(command),
      async (session, flags, id = '', step = '') => {
        readTimeout(flags.timeout);
        const as = fixed ?? flags.as.trim().toLowerCase();
        const query = definedFields({ step, as, reason: flags.reason });
        const reply = await session.ask({ operation: 'workflow-mark', id, query });
        const { why, run } = answerOf(reply).steps.find(({ job }) => job === step) ?? {};
        if (as === 'approved' && why && !run) session.warn(`job ${step} did not start: ${why}`);
        return report(session, flags, reply, `${step} ${describeMark(as as MarkKind)}`);
      },
    );
  }
}

function withWait(command: Command): Command {
  return command
    .option('--wait', 'wait for the workflow run to finish, and show it')
    .option('--timeout <duration>', `with --wait: ${TIMEOUT}`, RUN_TIMEOUT)
    .addHelpText('after', `\nWith --wait:${EXIT_STATUS}`);
}

async function report(
  session: Session,
  { wait, timeout }: WaitFlags,
  reply: Reply<'workflow-retry' | 'workflow-mark'>,
  change: string,
): Promise<number> {
  const { id } = answerOf(reply);
  const text = `workflow run ${id}: ${change}`;
  if (!wait) {
    session.print(`${session.isJson ? reply.text : text}\n`);
    return 0;
  }
  if (!session.isJson) session.note(text);
  return waitForWorkflow(session, id, timeout);
}
