import type { Command } from 'commander';
import { type CommandLoaders, commandGroup } from '../common/command-group.ts';

export function queueCommands(typed?: string): Promise<Command> {
  const description = 'create and monitor queues, and manage their schedules, backlogs and failed runs';
  return commandGroup({ name: 'queue', description, loaders: LOADERS, suggestions: SUGGESTIONS }, typed);
}

const LOADERS: CommandLoaders = {
  create: async () => (await import('./create.ts')).addQueueCreate,
  list: async () => (await import('./list.ts')).addQueueList,
  history: async () => (await import('./history.ts')).addQueueHistory,
  show: async () => (await import('./show.ts')).addQueueShow,
  failures: async () => (await import('./failures.ts')).addQueueFailures,
  retry: async () => (await import('./failures.ts')).addQueueFailures,
  discard: async () => (await import('./failures.ts')).addQueueFailures,
  acknowledge: async () => (await import('../job/acknowledge.ts')).addAcknowledge,
  purge: async () => (await import('./purge.ts')).addPurge,
  enqueue: async () => (await import('./enqueue.ts')).addQueueEnqueue,
  schedule: async () => (await import('./schedule.ts')).addQueueSchedule,
  schedules: async () => (await import('./schedules.ts')).addQueueSchedules,
  unschedule: async () => (await import('./schedules.ts')).addQueueUnschedule,
  fires: async () => (await import('./schedules.ts')).addQueueFires,
  why: async () => (await import('./schedules.ts')).addQueueWhy,
  pause: async () => (await import('../job/pause.ts')).addPauseCommands,
  resume: async () => (await import('../job/pause.ts')).addPauseCommands,
  delete: async () => (await import('../job/delete.ts')).addDelete,
};

const SUGGESTIONS: Readonly<Record<string, string>> = {
  add: 'carillon queue enqueue NAME --payload TEXT enqueues a run, and carillon queue create NAME creates a queue',
  'run-now': 'carillon run now --job NAME --retrying runs its retrying runs now',
  silence: 'carillon queue acknowledge NAME silences its current problems',
  get: 'carillon queue show NAME shows a queue',
};
