/** `carillon job enable`, `disable`, `toggle` and `unquarantine`. */
import type { Command } from 'commander';
import { parseReply } from '../../client/client.ts';
import { asks } from './client-command.ts';
import { heldText } from './pause-text.ts';

export function addSwitches(job: Command): void {
  addSwitch(job, 'enable', 'enable jobs, so that they run on schedule again');
  addSwitch(job, 'disable', 'disable jobs, so that they no longer run on schedule');
  addSwitch(job, 'toggle', 'disable enabled jobs and enable disabled ones');
  asks(
    job
      .command('unquarantine')
      .description('release jobs that were quarantined after an internal error')
      .argument('<name...>', 'job names'),
    (_flags, name) => ({ operation: 'unquarantine', name }),
    (_reply, _session, name) => `job ${name} is released from quarantine\n`,
  );
}

function addSwitch(job: Command, operation: 'enable' | 'disable' | 'toggle', description: string): void {
  asks(
    job.command(operation).description(description).argument('<name...>', 'job names'),
    (_flags, name) => ({ operation, name }),
    (reply, _session, name) => {
      const job = parseReply(reply);
      const held = heldText(job);
      return `job ${name} is ${job['disabled'] === true ? 'disabled' : 'enabled'}${held && `, ${held}`}\n`;
    },
  );
}
