import { shellQuote } from '../options/split-words.ts';

/** The command that retries all runs of a job that were cancelled in a period. */
export function undoPurgeCommand(name: string, since: string, until?: string, type?: string): string {
  const period = `--since ${since}${until === undefined ? '' : ` --until ${until}`}`;
  return `carillon run retry --job ${shellQuote(name)}${type === undefined ? '' : ` --type ${type}`} --phase cancelled ${period} --as-scheduled`;
}
