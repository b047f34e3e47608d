/**
 * Matches a crontab import against an earlier one, so that jobs keep their names and those from other crontabs are not
 * overwritten. The job label `LABEL` records which crontab a job came from.
 */
import type { Imported, ImportedJob } from './import.ts';
import { NameAllocator } from './job-names.ts';

export const LABEL = 'crontab';

type Fields = Readonly<Record<string, unknown>>;

/** A job already in the output directory. */
export interface PreviousJob {
  readonly file: string;
  readonly document: Fields;
}

export interface Matched {
  readonly jobs: readonly ImportedJob[];
  /** Jobs from this crontab whose lines have been removed. */
  readonly gone: readonly PreviousJob[];
  /** Jobs from another crontab whose names conflict with this import. */
  readonly taken: readonly PreviousJob[];
}

/** Only crontab entries need matching; jobs from other sources have their own names. */
export function matchPrevious({ jobs, crontab }: Imported, previous: readonly PreviousJob[]): Matched {
  if (crontab === undefined) return { jobs, gone: [], taken: [] };
  const isOf = (sources: readonly unknown[]) =>
    previous.filter(({ document }) => sources.includes(crontabOf(document)));
  // A job in the file may have no crontab label.
  const own = new Set(isOf([undefined, crontab]));
  const kept = new Map<ImportedJob, string>();
  for (const keyOf of [lineOf, commandOf]) {
    // Each list is reversed, so that `pop` returns the earliest job.
    const byKey = new Map<string, PreviousJob[]>();
    for (const job of [...own].reverse()) {
      const key = keyOf(job.document);
      const same = byKey.get(key) ?? [];
      same.push(job);
      byKey.set(key, same);
    }
    for (const job of jobs.filter((other) => !kept.has(other))) {
      const same = byKey.get(keyOf(job.document))?.pop();
      if (same === undefined) continue;
      kept.set(job, String(same.document['name']));
      own.delete(same);
    }
  }
  const names = new NameAllocator(kept.values());
  const named = jobs.map((job) => {
    const { name: own } = job.document;
    const name = kept.get(job) ?? names.take(names.has(own) ? own.replace(/-\d+$/, '') : own);
    return { ...job, document: { ...job.document, name } };
  });
  const wanted = new Set<unknown>(named.map(({ document }) => document.name));
  const isWanted = ({ document }: PreviousJob) => wanted.has(document['name']);
  return {
    jobs: named,
    gone: isOf([crontab]).filter((job) => own.has(job) && !isWanted(job)),
    taken: previous.filter((job) => isWanted(job) && ![undefined, crontab].includes(crontabOf(job.document))),
  };
}

function crontabOf({ metadata }: Fields): string | undefined {
  const { [LABEL]: crontab } = (metadata ?? {}) as Fields;
  return typeof crontab === 'string' ? crontab : undefined;
}

function lineOf(document: Fields): string {
  return JSON.stringify([document['schedule'], commandOf(document)]);
}

/** Identifies a job by its user and the last line of its command. Earlier lines are generated and may change. */
function commandOf({ command, executor_config: config }: Fields): string {
  const { su = null } = (config ?? {}) as Fields;
  return JSON.stringify([su, String(command).trimEnd().split('\n').at(-1)]);
}
