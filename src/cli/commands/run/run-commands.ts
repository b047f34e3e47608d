import type { Command } from 'commander';
import { type CommandLoaders, commandGroup } from '../common/command-group.ts';

export function runCommands(typed?: string): Promise<Command> {
  const description = 'list, count, inspect, wait for, retry, cancel and delete runs';
  return commandGroup({ name: 'run', description, loaders: LOADERS, suggestions: SUGGESTIONS }, typed);
}

const retry = async () => (await import('./retry.ts')).addRunRetry;
const stop = async () => (await import('./stop.ts')).addRunStop;

const LOADERS: CommandLoaders = {
  list: async () => (await import('./list.ts')).addRunList,
  search: async () => (await import('./search.ts')).addRunSearch,
  count: async () => (await import('./count.ts')).addRunCount,
  show: async () => (await import('./list.ts')).addRunShow,
  failures: async () => (await import('./failures.ts')).addRunFailures,
  wait: async () => (await import('./wait.ts')).addRunWait,
  results: async () => (await import('./results.ts')).addRunResults,
  now: async () => (await import('./now.ts')).addRunNow,
  retry,
  again: retry,
  stop,
  cancel: stop,
  discard: async () => (await import('./discard.ts')).addRunDiscard,
  delete: async () => (await import('./delete.ts')).addRunDelete,
  logs: async () => (await import('./logs.ts')).addRunLogs,
};

const SUGGESTIONS: Readonly<Record<string, string>> = {
  export: 'carillon run list --format csv exports runs; so does --format jsonl',
  find: 'carillon run search TEXT finds runs',
  get: 'carillon run show ID shows a run',
  promote: 'carillon run now ID runs a delayed or retrying run now',
  stats: 'carillon job stats shows success rates and durations',
  why: 'carillon job why NAME explains the outcome of a scheduled run',
};
