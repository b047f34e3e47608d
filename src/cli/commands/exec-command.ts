/** `carillon exec`: runs a command on a node, streams its output, and exits with its exit code. */
import { Command } from 'commander';
import { parseReply } from '../../client/client.ts';
import { quoted } from '../../jobs/split-words.ts';
import { exitOnMistake } from '../exit-codes.ts';
import { acts, type ClientFlags, collect, type Session } from './client-command.ts';
import type { RunAnswer } from './ended-run.ts';
import { changeOf, type RunChangeFlags } from './job-run.ts';
import { watchRun } from './logs-command.ts';
import { stopOnInterrupt, withPatience } from './run-wait.ts';

export function execCommand(): Command {
  const exec = new Command('exec')
    .description('run a one-off command on a node and exit with its exit code')
    .exitOverride(exitOnMistake)
    .usage('[options] -- <command...>')
    .argument('<command...>', 'a shell command as one argument, or a program and its arguments')
    .option('--tag <name=value>', 'run on a node with this tag; value:3 runs on three such nodes (repeatable)', collect)
    .option('--node <name>', 'run on this node')
    .option('--env <name=value>', 'set an environment variable (repeatable)', collect)
    .option('--payload <text>', 'standard input for the command')
    .addHelpText('after', `${CTRL_C}\n\nExample:\n  carillon exec --tag my_role=web:1 -- 'df -h | tail -1'`);
  return acts<ClientFlags & RunChangeFlags>(exec, (session, flags, ...words) => run(session, words, flags));
}

const CTRL_C =
  '\nCtrl-C stops the command. Runs are recorded under the job _exec: carillon job executions _exec shows the last 100.';

async function run(session: Session, words: readonly string[], flags: RunChangeFlags): Promise<number> {
  const command = words.length === 1 ? (words[0] as string) : words.map(quoted).join(' ');
  const call = { operation: 'exec', ...changeOf({ ...flags, command }), query: { wait: 'false' } } as const;
  const patient = withPatience(session);
  const { id } = parseReply(await patient.ask(call))['run'] as RunAnswer;
  stopOnInterrupt(session, id);
  return watchRun(patient, id);
}
