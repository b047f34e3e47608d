import type { Command } from 'commander';
import type { Version } from '../../../api/audit/schemas.ts';
import type { Execution } from '../../../api/runs/schemas.ts';
import { CodedError } from '../../../base/errors.ts';
import { isScheduledJob } from '../../../jobs/job.ts';
import { shellQuote } from '../../../jobs/options/split-words.ts';
import { confirm, describeContents, isInteractive, readContents } from '../common/confirm.ts';
import { answerOf, type ClientFlags, forEachItem, itemsOf, type Session, sessionAction } from '../common/session.ts';
import { storedJob } from './stored-jobs.ts';

/** For the groups `job` and `queue`. */
export function addDelete(group: Command): void {
  const noun = group.name();
  const remove = group
    .command('delete')
    .description(`delete ${noun}s with their history and their waiting and delayed runs; running attempts continue`)
    .argument('<name...>', `${noun} names`)
    .option('--dry-run', 'count the runs, kept failures and schedules that would be deleted, and change nothing')
    .option(
      '--yes',
      'do not ask for confirmation on a terminal if a job has active runs, kept failures or queue schedules',
    );
  sessionAction<ClientFlags & { readonly yes?: boolean; readonly dryRun?: boolean }>(
    remove,
    (session, { yes = false, dryRun }, ...names) =>
      forEachItem(session, names, async (name) => {
        const { ask, isJson, print, warn } = session;
        if (noun === 'queue') await checkIsQueue(session, name);
        if (dryRun) return previewDeletion(session, noun, name);
        const mayAsk = !yes && isInteractive();
        const before = mayAsk || !isJson ? await readContents(session, name) : undefined;
        if (mayAsk && (before?.active_runs || before?.kept_failures || before?.schedules))
          await confirm(`Delete ${noun} ${name} with ${describeContents(before)}?`, `${noun} ${name} was not deleted`);
        // Look up running attempts first, because no list shows them afterwards. On failure, skip the warning.
        const busy = isJson ? undefined : await ask({ operation: 'busy' }).catch(() => undefined);
        const nodes = busy === undefined ? [] : busyNodes(itemsOf(busy), name);
        const paused = before && !isJson && (await storedJob(session, { name }).catch(() => undefined))?.paused;
        const reply = await ask({ operation: 'delete', name });
        print(isJson ? `${reply.text}\n` : `${noun} ${name} is deleted\n`);
        const lost = describeContents(before);
        if (lost !== '' && !isJson) session.note(`deleted with it: ${lost}`);
        await noteUndo(session, name);
        const version = isJson ? undefined : await noteRestore(session, name);
        // A pause of a label or of all jobs outlasts the deletion.
        if (paused && paused.label === undefined && version?.paused === undefined)
          session.note(`${name} was paused: if you restore only its definition, pause it again`);
        if (nodes.length > 0) warn(`running attempts continue until they finish, on ${nodes.join(', ')}`);
      }),
  );
}

/** Prints the command that undoes a deletion, if the server has an archive. */
export async function noteUndo({ ask, note, where }: Session, ...names: readonly string[]): Promise<void> {
  // The deletion has succeeded, even if this request fails.
  const reply = await ask({ operation: 'cluster' }).catch(() => undefined);
  const archive = reply && answerOf(reply).archive;
  const jobs = names.map((name) => `--job ${shellQuote(name)}`).join(' ');
  // A running application creates its queue again within seconds, so the command needs --merge.
  if (archive !== undefined) note(`to undo this: carillon restore ${shellQuote(archive)} ${jobs} --merge${where}`);
}

/** Returns the version that the printed command restores. */
export async function noteRestore(session: Session, name: string): Promise<Version | undefined> {
  const version = await lastVersion(session, name);
  if (version?.deleted_at === undefined) return undefined;
  session.note(`to restore only its definition: ${restoreCommand(session, name, version.version)}`);
  if (version.rereads_stream !== undefined)
    session.warn(
      `that command runs the messages in stream ${version.rereads_stream} again from the oldest: to skip them, create the job with starts_at ${version.deleted_at} instead`,
    );
  return version;
}

/** Undefined if the request fails, because a hint must not fail the deletion. */
async function lastVersion({ ask }: Session, name: string): Promise<Version | undefined> {
  const reply = await ask({ operation: 'versions', name, query: { consistent: 'true' } }).catch(() => undefined);
  return reply && itemsOf(reply)[0];
}

export function restoreCommand({ where }: Session, name: string, version: number): string {
  return `carillon job restore-version ${shellQuote(name)} ${version}${where}`;
}

async function previewDeletion({ ask, isJson, print }: Session, noun: string, name: string): Promise<void> {
  const reply = await ask({ operation: 'job-contents', name, query: { consistent: 'true' } });
  const contents = describeContents(answerOf(reply)) || 'no runs';
  print(`${isJson ? reply.text : `dry run: ${noun} ${name} would be deleted, with ${contents}`}\n`);
}

/** Jobs and queues share their names, so a mistyped queue name could delete a scheduled job with its history. */
async function checkIsQueue(session: Session, name: string): Promise<void> {
  const job = await storedJob(session, { name });
  if (job === undefined || job.executor === 'worker') return;
  const advice = `to delete it: carillon job delete ${name}${session.where}`;
  if (job.on_pause !== 'hold') throw new CodedError('conflict', `job ${name} was not created as a queue; ${advice}`);
  if (!isScheduledJob(job)) return;
  // Saving an unchanged job raises `modified_index`, but creates no version.
  const restore = restoreCommand(session, name, (await lastVersion(session, name))?.version ?? job.modified_index);
  session.warn(
    `${name} is a scheduled job with on_pause: hold, and deleting the queue deletes the job; to restore its definition afterwards: ${restore}`,
  );
}

function busyNodes(executions: readonly Execution[], job: string): readonly string[] {
  const own = executions.filter((execution) => execution.job_name === job);
  return [...new Set(own.map((execution) => execution.node_name))];
}
