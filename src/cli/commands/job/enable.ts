/** `carillon job enable`, `disable`, `toggle` and `unquarantine`. */
import type { Command } from 'commander';
import { parseReply } from '../../../client/client.ts';
import { pausedSuffix } from '../common/pause-text.ts';
import { requestAction } from '../common/session.ts';

export function addEnableCommands(job: Command): void {
  addEnableCommand(job, 'enable', 'enable jobs, so that they run on schedule again');
  addEnableCommand(job, 'disable', 'disable jobs, so that they no longer run on schedule');
  addEnableCommand(job, 'toggle', 'disable enabled jobs and enable disabled ones');
  requestAction(
    job
      .command('unquarantine')
      .description('release jobs that were quarantined after an internal error')
      .argument('<name...>', 'job names'),
    (_flags, name) => ({ operation: 'unquarantine', name }),
    (_reply, _session, name) => `job ${name} is released from quarantine\n`,
  );
}

function addEnableCommand(job: Command, operation: 'enable' | 'disable' | 'toggle', description: string): void {
  requestAction(
    job.command(operation).description(description).argument('<name...>', 'job names'),
    (_flags, name) => ({ operation, name }),
    (reply, _session, name) => {
      const job = parseReply(reply);
      const pauseNote = pausedSuffix(job);
      return `job ${name} is ${job['disabled'] === true ? 'disabled' : 'enabled'}${pauseNote && `, ${pauseNote}`}\n`;
    },
  );
}
