import type { Command } from 'commander';
import { CodedError } from '../../../base/errors.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { parseItems } from '../../../client/client.ts';
import { confirm, describeCancelled, isInteractive, readBacklog } from '../common/confirm.ts';
import {
  type ClientFlags,
  cellText,
  type Document,
  forEachItem,
  type Session,
  sessionAction,
} from '../common/session.ts';
import { storedJob } from './stored-jobs.ts';

/** For the groups `job` and `queue`. */
export function addDelete(group: Command): void {
  const noun = group.name();
  const remove = group
    .command('delete')
    .description(`delete ${noun}s with their history and their waiting and delayed runs; running attempts continue`)
    .argument('<name...>', `${noun} names`)
    .option('--yes', 'do not ask for confirmation on a terminal if a job has waiting or delayed runs');
  sessionAction<ClientFlags & { readonly yes?: boolean }>(remove, (session, { yes = false }, ...names) =>
    forEachItem(session, names, async (name) => {
      const { ask, isJson, print, warn } = session;
      if (noun === 'queue') await refuseOtherJob(session, name);
      const backlog = yes || !isInteractive() ? undefined : await readBacklog(session, name);
      const runs = describeCancelled(backlog);
      const failed = backlog?.failed ? `, with its ${pluralize(backlog.failed, 'failed run')},` : '';
      if (runs !== '')
        await confirm(`Delete ${noun} ${name}${failed} and cancel ${runs}?`, `${noun} ${name} was not deleted`);
      // Look up running executions first, because no list shows them afterwards. On failure, skip the warning.
      const busy = isJson ? undefined : await ask({ operation: 'busy' }).catch(() => undefined);
      const nodes = busy === undefined ? [] : busyNodes(parseItems(busy), name);
      const reply = await ask({ operation: 'delete', name });
      print(isJson ? `${reply.text}\n` : `${noun} ${name} is deleted\n`);
      if (nodes.length > 0) warn(`running attempts continue until they finish, on ${nodes.join(', ')}`);
    }),
  );
}

/** Jobs and queues share their names, so a mistyped queue name could delete a scheduled job with its history. */
async function refuseOtherJob(session: Session, name: string): Promise<void> {
  const job = await storedJob(session, { name });
  if (job === undefined || job['executor'] === 'worker' || job['on_pause'] === 'hold') return;
  const advice = `to delete it: carillon job delete ${name}${session.where}`;
  throw new CodedError('conflict', `job ${name} was not created as a queue; ${advice}`);
}

function busyNodes(executions: readonly Document[], job: string): readonly string[] {
  const own = executions.filter((execution) => execution['job_name'] === job);
  return [...new Set(own.map((execution) => cellText(execution['node_name'])))];
}
