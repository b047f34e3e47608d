import type { Command } from 'commander';
import type { WholeQueue } from '../../../api/queues/schemas.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { reasonSuffix } from '../../../jobs/pause.ts';
import { describeRetention } from '../../../jobs/runs/retention-text.ts';
import { oneLine, relativeTime, table } from '../common/output.ts';
import { answerOf, type ClientFlags, sessionAction } from '../common/session.ts';
import { drainText, rateText } from './list.ts';

const TYPES_MAX = 8;

export function addQueueShow(queue: Command): void {
  sessionAction<ClientFlags>(
    queue
      .command('show')
      .description('show the depth, throughput and workers of a queue, and what its oldest run is waiting for')
      .argument('<name>', 'the name of a queue or any other job')
      .addHelpText(
        'after',
        '\nFor a past period, such as last night, see carillon queue history.\nFor the runs of one type: carillon run count --job NAME --type TYPE --by phase',
      ),
    async ({ ask, isJson, print, where }, _flags, name) => {
      const reply = await ask({ operation: 'queue', name });
      const job = isJson ? undefined : answerOf(await ask({ operation: 'get', name }));
      print(job ? queueText(answerOf(reply), describeRetention(job), Date.now(), where) : `${reply.text}\n`);
      return 0;
    },
  );
}

function queueText(queue: WholeQueue, retention: string, nowMs: number, where: string): string {
  const { paused, max_backlog: backlogMax, worker_list: workers } = queue;
  const stalled = workers.filter((worker) => worker.stalled).map(({ name }) => name);
  const lines: Readonly<Record<string, string | number | undefined>> = {
    queue: queue.name,
    executor: queue.executor,
    paused: paused === null ? undefined : `${relativeTime(paused.since, nowMs)} ${paused.reason}`.trim(),
    'paused types': queue.paused_types?.map(({ type, pause }) => `${type}${reasonSuffix(pause.reason)}`).join(', '),
    waiting: queue.waiting,
    delayed: queue.delayed,
    running: queue.running,
    retrying: queue.retrying,
    failed: queue.failed === 0 ? 0 : `${queue.failed} (see carillon queue failures ${queue.name}${where})`,
    expired: queue.expired,
    schedules: queue.schedules ? `${queue.schedules} (see carillon queue schedules ${queue.name}${where})` : undefined,
    'max backlog': backlogMax ?? undefined,
    oldest: queue.waiting_since === null ? undefined : relativeTime(queue.waiting_since, nowMs),
    'blocked by': queue.blocked_by && `${queue.blocked_by}: ${queue.why}`,
    'no worker for': queue.types_without_worker && typesText(queue.types_without_worker),
    'in per minute': rateText(queue.in_per_minute),
    'out per minute': rateText(queue.out_per_minute),
    'time to drain': drainText(queue, nowMs),
    workers: queue.executor === 'worker' ? `${queue.workers}, with ${pluralize(queue.slots, 'slot')}` : undefined,
    stalled: stalled.length === 0 ? undefined : `${stalled.join(', ')} (blocked by a handler)`,
    retention,
  };
  const text = Object.entries(lines)
    .filter(([, value]) => value !== undefined)
    .map(([label, value]) => `${`${label}:`.padEnd(16)}${oneLine(String(value))}\n`);
  const hasTypes = workers.some(({ types }) => types !== undefined);
  const head = ['WORKER', 'SLOTS', 'RUNNING', 'ID', ...(hasTypes ? ['TYPES'] : [])];
  const rows = workers.map(({ name, slots, running, id, types }) =>
    [name, String(slots), String(running), id, types ? typesText(types) : '(all)'].slice(0, head.length),
  );
  return `${text.join('')}${rows.length === 0 ? '' : `\n${table(head, rows, '')}`}`;
}

function typesText(types: readonly string[]): string {
  const shown = types.slice(0, TYPES_MAX).map((type) => type || '(no type)');
  return `${shown.join(', ')}${types.length > TYPES_MAX ? ' and more (see --json)' : ''}`;
}
