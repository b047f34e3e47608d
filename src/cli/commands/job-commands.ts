import type { Command } from 'commander';
import { type CommandLoaders, commandGroup } from './common/command-group.ts';

export function jobCommands(typed?: string): Promise<Command> {
  return commandGroup(
    { name: 'job', description: 'create, inspect, run and delete jobs', loaders: LOADERS, suggestions: SUGGESTIONS },
    typed,
  );
}

const copy = async () => (await import('./job/add.ts')).addCopy;
const get = async () => (await import('./job/list.ts')).addGet;
const put = async () => (await import('./job/put-command.ts')).addPut;
const switches = async () => (await import('./job/pause.ts')).addEnableCommands;
const pauses = async () => (await import('./job/pause.ts')).addPauseCommands;
const history = async () => (await import('./job/history.ts')).addHistoryCommands;
const versions = async () => (await import('./job/versions.ts')).addVersions;

const LOADERS: CommandLoaders = {
  add: async () => (await import('./job/add.ts')).addAdd,
  update: async () => (await import('./apply/job-update.ts')).addUpdate,
  copy,
  clone: copy,
  export: async () => (await import('./apply/job-export.ts')).addExport,
  put,
  create: put,
  get,
  show: get,
  list: async () => (await import('./job/list.ts')).addListCommand,
  delete: async () => (await import('./job/delete.ts')).addDelete,
  enable: switches,
  disable: switches,
  toggle: switches,
  pause: pauses,
  resume: pauses,
  unquarantine: switches,
  acknowledge: async () => (await import('./job/acknowledge.ts')).addAcknowledge,
  run: async () => (await import('./job/run.ts')).addRunCommand,
  'run-many': async () => (await import('./job/run-many.ts')).addRunMany,
  stop: async () => (await import('./run/stop.ts')).addJobStop,
  logs: async () => (await import('./run/logs.ts')).addJobLogs,
  attempts: history,
  executions: history,
  fires: history,
  why: async () => (await import('./job/why.ts')).addWhy,
  upcoming: async () => (await import('./job/upcoming.ts')).addUpcoming,
  stats: async () => (await import('./job/stats.ts')).addStats,
  ranges: async () => (await import('./job/ranges.ts')).addRanges,
  versions,
  'restore-version': versions,
  missed: async () => (await import('./backfill/missed-times.ts')).addMissed,
  backfill: async () => (await import('./backfill/backfill.ts')).addBackfill,
};

const START = 'carillon job run NAME runs a job now';
const STOP = 'carillon job stop NAME cancels its runs';
const SILENCE = 'carillon job acknowledge NAME silences its current problems';
const OUTPUT = 'carillon job logs NAME shows the output of its latest run';
const ROLLBACK =
  "carillon job versions NAME lists a job's versions, and carillon job restore-version NAME VERSION restores one";
const STATS = 'carillon job stats shows success rates and durations';
const CHANGE = 'carillon job update NAME --schedule @daily changes one field';
const NEXT = "carillon schedule preview NAME lists a job's next times, and carillon job upcoming lists all due jobs";
const RENAME =
  'carillon job copy NAME NEW && carillon job delete NAME renames a job, but deletes its history, waiting runs and queue schedules. Copy a paused job with --disabled. For a JetStream job, stop its publishers, let it finish, and copy it with --starts-at set to the current time. To keep everything, change only the name that the web UI displays: carillon job update NAME --displayname TEXT';

/** Suggestions for commonly guessed subcommands. They are not run, because a wrong guess could do harm. */
const SUGGESTIONS: Readonly<Record<string, string>> = {
  kill: STOP,
  statistics: STATS,
  report: STATS,
  ack: SILENCE,
  silence: SILENCE,
  take: SILENCE,
  cancel: STOP,
  output: OUTPUT,
  set: CHANGE,
  edit: CHANGE,
  history: "carillon job attempts NAME lists a job's attempts, and carillon job versions NAME lists its changes",
  unpause: 'carillon job resume NAME resumes a paused job',
  release: 'carillon job unquarantine NAME releases a quarantined job',
  start: START,
  trigger: START,
  execute: START,
  diff: ROLLBACK,
  undo: ROLLBACK,
  undelete: ROLLBACK,
  deleted: 'carillon job list --deleted lists the deleted jobs that can be restored',
  revert: ROLLBACK,
  rollback: ROLLBACK,
  restore: ROLLBACK,
  new: 'carillon job add NAME creates a job',
  next: NEXT,
  due: NEXT,
  preview: NEXT,
  rename: RENAME,
  mv: RENAME,
  skip: "carillon job pause NAME --until 06:00 skips the scheduled runs until then, in the job's time zone",
  rm: 'carillon job delete NAME deletes a job',
  remove: 'carillon job delete NAME deletes a job',
};
