import type { Command } from 'commander';
import { parseItems } from '../../../client/client.ts';
import { cellText, type Document, forEachItem, sessionAction } from '../common/session.ts';

export function addDelete(job: Command): void {
  const remove = job
    .command('delete')
    .description('delete jobs and their history; running attempts continue')
    .argument('<name...>', 'job names');
  sessionAction(remove, (session, _flags, ...names) =>
    forEachItem(session, names, async (name) => {
      const { ask, isJson, print, warn } = session;
      // Look up running executions first, because no list shows them afterwards. On failure, skip the warning.
      const busy = isJson ? undefined : await ask({ operation: 'busy' }).catch(() => undefined);
      const nodes = busy === undefined ? [] : busyNodes(parseItems(busy), name);
      const reply = await ask({ operation: 'delete', name });
      print(isJson ? `${reply.text}\n` : `job ${name} is deleted\n`);
      if (nodes.length > 0) warn(`running attempts continue until they finish, on ${nodes.join(', ')}`);
    }),
  );
}

function busyNodes(executions: readonly Document[], job: string): readonly string[] {
  const own = executions.filter((execution) => execution['job_name'] === job);
  return [...new Set(own.map((execution) => cellText(execution['node_name'])))];
}
