/**
 * Deprecated second names of commands and flags. They work, but the help, the completions and the reference omit them,
 * and the changelog lists them.
 */
import { Option } from 'commander';

/** By command, the deprecated spelling of its last word. */
export const DEPRECATED_COMMANDS = {
  'job copy': 'clone',
  'job put': 'create',
  'job get': 'show',
  'job attempts': 'executions',
  'run retry': 'again',
  'run cancel': 'stop',
  'workflow cancel': 'stop',
  notification: 'message',
  'notification delete': 'remove',
  'import crontab': 'cron',
} as const;

/** By command, a deprecated flag and the flag to use instead. */
export const DEPRECATED_FLAGS = {
  'job run': ['--again', '--retry-failed'],
  'job list': ['--metadata <name=value>', '--label'],
  // Also in the other commands that set job fields.
  'job update': ['--label <name=value>', '--metadata'],
} as const;

export function deprecatedFlag(command: keyof typeof DEPRECATED_FLAGS): Option {
  return new Option(DEPRECATED_FLAGS[command][0]).hideHelp();
}
