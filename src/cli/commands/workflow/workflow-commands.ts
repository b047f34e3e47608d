/** `carillon workflow`: lists, shows, waits for, cancels and retries workflow runs. */

import type { Command } from 'commander';
import { CodedError } from '../../../base/errors.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { RUN_TIMEOUT } from '../../../client/client.ts';
import { fetchWorkflow } from '../../../client/workflows.ts';
import { WORKFLOW_STATES } from '../../../jobs/workflows/workflow.ts';
import { DEPRECATED_COMMANDS } from '../../deprecated-names.ts';
import { addSuggestions } from '../common/command-group.ts';
import { pastTime } from '../common/output.ts';
import { fetchPages } from '../common/pages.ts';
import {
  answerOf,
  type ClientFlags,
  clientGroup,
  definedFields,
  noteMore,
  requestAction,
  sessionAction,
  wholeNumber,
} from '../common/session.ts';
import { readTimeout } from '../run/wait.ts';
import { EXIT_STATUS, ID, TIMEOUT } from './arguments.ts';
import { addMarks, addRetry } from './repair.ts';
import { printWorkflow, waitForWorkflow } from './wait.ts';
import { workflowTable } from './workflow-text.ts';

export function workflowCommands(): Command {
  const workflow = clientGroup(
    'workflow',
    'list, inspect, wait for, cancel, repair and approve runs of dependent jobs',
  );
  for (const add of [addList, addShow, addWait, addCancel, addRetry, addMarks]) add(workflow);
  addSuggestions(workflow, {
    run: 'carillon job run NAME --wait-workflow runs a job and the jobs that depend on it',
    get: 'carillon workflow show ID shows a workflow run',
  });
  return workflow;
}

const LIMIT = '20';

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
    .option('--date <date>', 'filter by logical date, such as 2026-12-01 or 2026-12-01..2026-12-07')
    .option('--limit <n>', `maximum number of workflow runs (default: ${LIMIT})`)
    .addHelpText(
      'after',
      '\nExamples:\n  carillon workflow list extract\n  carillon workflow list extract --state failed,incomplete --since 72h',
    );
  sessionAction<ListFlags>(list, async (session, flags, name) => {
    const { job = name, state, since, until, date } = flags;
    if (name !== undefined && job !== name) throw new CodedError('invalid', 'specify either a job name or --job');
    const times = { since: since && pastTime('--since', since), until: until && pastTime('--until', until) };
    const query = definedFields({ job, state, date, ...times });
    const limit = wholeNumber('--limit', flags.limit ?? LIMIT);
    const { items, next, text } = await fetchPages(session, { operation: 'workflows', query }, limit);
    session.print(session.isJson ? `${text}\n` : workflowTable(items, Date.now()));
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
    const found = answerOf(await session.ask({ operation: 'workflow', id, query: { limit: '1' } }));
    return waitForWorkflow(session, found.id, timeout);
  });
}

function addCancel(workflow: Command): void {
  const cancel = workflow
    .command('cancel')
    .alias(DEPRECATED_COMMANDS['workflow cancel'])
    .description('cancel workflow runs: their active runs are stopped, and only cleanup steps still start')
    .argument('<id...>', 'IDs of workflow runs, or of any of their runs');
  requestAction(
    cancel,
    (_flags, id = '') => ({ operation: 'workflow-cancel', id }),
    (reply) => {
      const { id, state, changed_steps: steps = 0 } = answerOf(reply);
      if (steps === 0) return `workflow run ${id}: nothing to cancel; its state is ${state}\n`;
      const stopping = state === 'running' ? '; its runs are being cancelled' : '';
      return `workflow run ${id}: ${pluralize(steps, 'step')} cancelled${stopping}\n`;
    },
  );
}
