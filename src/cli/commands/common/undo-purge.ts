import { shellQuote } from '../../../jobs/options/split-words.ts';

/** The command that retries all runs of a job that were cancelled since a time. */
export function undoPurgeCommand(name: string, since: string): string {
  return `carillon run retry --job ${shellQuote(name)} --phase cancelled --since ${since} --as-scheduled`;
}
