import { Command } from 'commander';
import { shellQuote } from '../../jobs/options/split-words.ts';
import { exitOnUsageError } from '../exit-codes.ts';
import { type OverrideFlags, overridesOf } from './common/override-flags.ts';
import { answerOf, type ClientFlags, collect, type Session, sessionAction } from './common/session.ts';
import { watchRun } from './run/logs.ts';
import { stopOnInterrupt, withRetries } from './run/wait.ts';

export function execCommand(): Command {
  const exec = new Command('exec')
    .description('run a one-off command on a node and exit with its exit code')
    .exitOverride(exitOnUsageError)
    .usage('[options] -- <command...>')
    .argument('<command...>', 'a shell command as one argument, or a program and its arguments')
    .option(
      '--tag <name=value>',
      'run on a node with this tag; name=value:3 runs on three such nodes (repeatable)',
      collect,
    )
    .option('--node <name>', 'run on this node')
    .option('--env <name=value>', 'set an environment variable (repeatable)', collect)
    .option('--payload <text>', 'standard input for the command')
    .addHelpText(
      'after',
      `${CTRL_C}\n\nExamples:\n  carillon exec --node web-1 -- uptime\n  carillon exec --tag my_role=web:1 -- 'df -h | tail -1'`,
    );
  return sessionAction<ClientFlags & OverrideFlags>(exec, (session, flags, ...words) => run(session, words, flags));
}

const CTRL_C =
  '\nCtrl-C stops the command. Runs are recorded under the job _exec: carillon job attempts _exec shows the last 100.';

async function run(session: Session, words: readonly string[], flags: OverrideFlags): Promise<number> {
  const command = words.length === 1 ? (words[0] as string) : words.map(shellQuote).join(' ');
  const call = { operation: 'exec', ...overridesOf({ ...flags, command }), query: { wait: 'false' } } as const;
  const retrySession = withRetries(session);
  const { id } = answerOf(await retrySession.ask(call)).run;
  stopOnInterrupt(session, { id });
  return watchRun(retrySession, id);
}
