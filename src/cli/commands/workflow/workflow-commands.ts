/** `carillon workflow`: lists, shows, waits for, cancels and retries workflow runs. */
import type { Command } from 'commander';
import type { WholeWorkflowRun, WorkflowRun } from '../../../api/workflows/schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { type ClientReply, parseReply, RUN_TIMEOUT } from '../../../client/client.ts';
import { fetchPages } from '../../../client/pagination.ts';
import { fetchWorkflow } from '../../../client/workflows.ts';
import { WORKFLOW_STATES } from '../../../jobs/workflows/workflow.ts';
import { addSuggestions } from '../common/command-group.ts';
import { pastTime } from '../common/output.ts';
import {
  type ClientFlags,
  clientGroup,
  definedFields,
  noteMore,
  requestAction,
  sessionAction,
  wholeNumber,
} from '../common/session.ts';
import { readTimeout } from '../run/wait.ts';
import { printWorkflow, waitForWorkflow } from './wait.ts';
import { workflowTable } from './workflow-text.ts';

export function workflowCommands(): Command {
  const workflow = clientGroup('workflow', 'list, inspect, wait for, cancel and retry runs of dependent jobs');
  for (const add of [addList, addShow, addWait, addCancel, addRetry]) add(workflow);
  addSuggestions(workflow, {
    run: 'carillon job run NAME --wait-workflow runs a job and the jobs that depend on it',
    get: 'carillon workflow show ID shows a workflow run',
  });
  return workflow;
}

const ID = 'ID of the workflow run, or of any of its runs';
const LIMIT = '20';
const TIMEOUT = 'how long to wait; the workflow run continues after the timeout';
const EXIT_STATUS = `
Exit status: 0 succeeded, 1 failed or incomplete, 130 cancelled, 125 if the command itself failed or timed out.`;

interface ListFlags extends ClientFlags {
  readonly job?: string;
  readonly state?: string;
  readonly since?: string;
  readonly until?: string;
  readonly date?: string;
  readonly limit?: string;
}

function addList(workflow: Command): void {
  const list = workflow
    .command('list')
    .description('list workflow runs, newest first')
    .argument('[job]', 'the same as --job')
    .option('--job <name>', 'only workflow runs that this job has started, or that have reached it')
    .option('--state <states>', `filter by state, comma-separated: ${WORKFLOW_STATES.join(', ')}`)
    .option(
      '--since <time>',
      'started since this time: 1h, 18:00 (time zone of the job, or of the cluster) or RFC 3339',
    )
    .option('--until <time>', 'started by this time, in the same formats')
    .option('--date <date>', 'filter by logical date, such as 2026-12-01')
    .option('--limit <n>', `maximum number of workflow runs (default: ${LIMIT})`)
    .addHelpText('after', '\nExample:\n  carillon workflow list extract --state failed,incomplete --since 72h');
  sessionAction<ListFlags>(list, async (session, flags, name) => {
    const { job = name, state, since, until, date } = flags;
    if (name !== undefined && job !== name) throw new CodedError('invalid', 'specify either a job name or --job');
    const times = { since: since && pastTime('--since', since), until: until && pastTime('--until', until) };
    const query = definedFields({ job, state, date, ...times });
    const limit = wholeNumber('--limit', flags.limit ?? LIMIT);
    const { items, next, text } = await fetchPages(session, { operation: 'workflows', query }, limit);
    session.print(session.isJson ? `${text}\n` : workflowTable(items as readonly WorkflowRun[], Date.now()));
    const hint = items.length < limit ? 'older ones were not searched; use --until to find them' : '--limit shows them';
    if (next !== null) noteMore(session, `there may be more: ${hint}`, flags.limit);
    return 0;
  });
}

function addShow(workflow: Command): void {
  const show = workflow
    .command('show')
    .description('show a workflow run with the outcome of each job, parents first')
    .argument('<id>', ID);
  sessionAction(show, async (session, _flags, id = '') => {
    await printWorkflow(session, await fetchWorkflow(session.ask, id));
    return 0;
  });
}

function addWait(workflow: Command): void {
  const wait = workflow
    .command('wait')
    .description('wait for a whole workflow run to finish, and show it')
    .argument('<id>', ID)
    .option('--timeout <duration>', TIMEOUT, RUN_TIMEOUT)
    .addHelpText('after', EXIT_STATUS);
  sessionAction<ClientFlags & { readonly timeout: string }>(wait, async (session, { timeout }, id = '') => {
    readTimeout(timeout);
    // Check the address with a quick request first: a blocking one cannot tell a wrong address from a server restart.
    const found = workflowIn(await session.ask({ operation: 'workflow', id, query: { limit: '1' } }));
    return waitForWorkflow(session, found.id, timeout);
  });
}

function addCancel(workflow: Command): void {
  const cancel = workflow
    .command('cancel')
    .alias('stop')
    .description('cancel workflow runs: their active runs are stopped, and no further job starts')
    .argument('<id...>', 'IDs of workflow runs, or of any of their runs');
  requestAction(
    cancel,
    (_flags, id = '') => ({ operation: 'workflow-cancel', id }),
    (reply) => {
      const { id, state, changed_steps: steps = 0 } = workflowIn(reply);
      if (steps === 0) return `workflow run ${id}: nothing to cancel; its state is ${state}\n`;
      const stopping = state === 'running' ? '; its runs are being stopped' : '';
      return `workflow run ${id}: ${pluralize(steps, 'step')} cancelled${stopping}\n`;
    },
  );
}

interface RetryFlags extends ClientFlags {
  readonly from?: string;
  readonly wait?: boolean;
  readonly timeout: string;
}

function addRetry(workflow: Command): void {
  const retry = workflow
    .command('retry')
    .description('run the jobs again that failed, were cancelled or were skipped, and then their descendants')
    .argument('<id>', ID)
    .option('--from <job>', 'run this job and its descendants again instead, even if they succeeded')
    .option('--wait', 'wait for the workflow run to finish, and show it')
    .option('--timeout <duration>', `with --wait: ${TIMEOUT}`, RUN_TIMEOUT)
    .addHelpText(
      'after',
      `\nThe jobs get the same logical time, inputs and parent results. With --wait:${EXIT_STATUS}`,
    );
  sessionAction<RetryFlags>(retry, async (session, { from, wait = false, timeout }, given = '') => {
    readTimeout(timeout);
    const reply = await session.ask({ operation: 'workflow-retry', id: given, query: definedFields({ from }) });
    const { id, steps, changed_steps: changed = 0 } = workflowIn(reply);
    const text = `workflow run ${id}: retrying ${pluralize(changed, 'step')}`;
    const blocked = steps.find(({ job, state }) => job === from && state === 'upstream-failed');
    if (blocked !== undefined)
      session.warn(`job ${blocked.job} cannot run: ${blocked.why}; omit --from to retry the failed jobs too`);
    if (!wait) {
      session.print(`${session.isJson ? reply.text : text}\n`);
      return 0;
    }
    if (!session.isJson) session.note(text);
    return waitForWorkflow(session, id, timeout);
  });
}

function workflowIn(reply: ClientReply): WholeWorkflowRun {
  return parseReply(reply) as unknown as WholeWorkflowRun;
}
