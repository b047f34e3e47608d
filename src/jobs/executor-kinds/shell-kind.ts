/** Describes the `shell` executor and its options, for the reference and the web UI. */
import { base64, booleanOption, duration, requiredOption, size, text, texts } from '../options/option.ts';
import { executorKind } from './executor-kind.ts';

export const SHELL = executorKind({
  label: 'Command',
  meaning: 'runs a command on the node',
  task: 'command',
  payload: { option: 'payload', isBase64: true },
  hasMemoryLimit: true,
  options: {
    command: requiredOption(
      text({
        isCommandLine: true,
        meaning:
          'the command line, or a script if it starts with `#!`. `/bin/sh` is used if the node does not have the requested shell',
        form: { label: 'Command', lines: 3, placeholder: '/opt/report.sh --since yesterday' },
      }),
    ),
    shell: booleanOption({ meaning: 'run the command with `/bin/sh -c`; otherwise the node splits it into words' }),
    env: texts({ meaning: 'environment variables, as an object or as `A=1,B=2`' }),
    cwd: text({ meaning: "the command's working directory", standard: "the node's own" }),
    timeout: duration({ meaning: 'how long an attempt may take' }),
    mem_limit: size({ meaning: 'how much memory all its processes may use together' }),
    memory_limit: size({ meaning: "alias of `mem_limit`, as used in Dkron's manual" }),
    pipefail: booleanOption({ meaning: 'same as the job field `pipefail`' }),
    allow_sigpipe: booleanOption({
      meaning:
        'with `pipefail`, a pipeline such as `producer | head` succeeds although SIGPIPE ends the producer; on with the job field `pipefail`',
    }),
    errexit: booleanOption({ meaning: 'same as the job field `errexit`' }),
    processes: text({ meaning: 'same as the job field `processes`', standard: '1024' }),
    su: text({
      meaning:
        '`user` or `user:group` that the command runs as, with the groups, HOME, USER, LOGNAME and SHELL of that user; the node must list it in `su-users`, or run as root without `job-user`',
    }),
    payload: base64({ meaning: "the command's standard input" }),
    success_exit_codes: text({
      meaning: '[exit codes](jobs.md#exit-codes) that count as success in addition to 0, such as `24` or `1,64-78`',
    }),
    no_retry_exit_codes: text({ meaning: 'exit codes that fail the run without a retry, such as `2,64-78`' }),
  },
});
