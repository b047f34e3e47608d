// The manual page and the completion of bash, from the tables of the commands as they are built.
import { Command } from 'commander';

/** All commands by their words, such as `job put`. */
async function commandsByWords() {
  const { registerClientCommands } = await import('../dist/src/cli/commands/client-commands.js');
  const { agentCommand, devCommand, serverCommand } = await import('../dist/src/cli/startup/node-commands.js');
  const program = new Command('carillon');
  for (const command of [devCommand, serverCommand, agentCommand]) program.addCommand(command(''));
  await registerClientCommands(program);
  const found = new Map();
  const walk = (command, words) => {
    found.set(words.join(' '), command);
    for (const child of command.commands) if (!child._hidden) walk(child, [...words, child.name()]);
  };
  walk(program, []);
  return found;
}

/** `time` in seconds is the date of the page. */
export async function manualPage(version, time) {
  const date = new Date(time * 1000).toISOString().slice(0, 10);
  const parts = [
    `.TH CARILLON 1 ${date} "Carillon ${version}"`,
    '.SH NAME',
    'carillon \\- a distributed job scheduler',
  ];
  parts.push('.SH SYNOPSIS', '\\fBcarillon\\fR \\fICOMMAND\\fR [\\fIOPTIONS\\fR]', '.SH COMMANDS');
  for (const [words, command] of await commandsByWords()) {
    if (command.commands.length > 0 && command.registeredArguments.length === 0) continue;
    parts.push(`.SS carillon ${plain(`${words} ${command.usage()}`)}`, plain(command.description()));
    for (const { flags, description, hidden } of command.options)
      if (!hidden) parts.push('.TP', `\\fB${plain(flags)}\\fR`, plain(description));
  }
  return `${parts.join('\n')}\n`;
}

/** Text that roff reads as it stands. */
function plain(text) {
  return text
    .replaceAll('\\', '\\e')
    .replaceAll('-', '\\-')
    .replace(/^(?=[.'])/gm, '\\&');
}

/** Subcommands and flags. Elsewhere bash completes names of files. */
export async function bashCompletion() {
  const cases = [...(await commandsByWords())].map(([words, command]) => {
    const names = command.commands.filter(({ _hidden }) => !_hidden).map((child) => child.name());
    const flags = command.options.filter(({ hidden }) => !hidden).map(({ long }) => long);
    return `    '${words}') known='${[...names, ...flags, '--help'].join(' ')}' ;;\n`;
  });
  return `# bash completion for carillon
_carillon() {
  local word words known current=\${COMP_WORDS[COMP_CWORD]}
  for word in "\${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    [[ $word == -* ]] && break
    words+=\${words:+ }$word
  done
  # Behind the command stand names of jobs, say.
  while :; do
    case $words in
${cases.join('').replace(/^ {4}/gm, '      ')}    esac
    [[ -n $known || $words != *' '* ]] && break
    words=\${words% *}
  done
  COMPREPLY=($(compgen -W "$known" -- "$current"))
}
complete -o default -F _carillon carillon
`;
}
