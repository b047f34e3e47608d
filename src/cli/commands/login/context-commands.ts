/** `carillon context`: lists, selects and removes saved contexts. No server is contacted. */
import type { Command } from 'commander';
import { redactUrl } from '../../../client/client.ts';
import { contextNamed, readContexts, requestedContext, writeContexts } from '../common/contexts.ts';
import { relativeTime, table } from '../common/output.ts';
import { cellText, clientGroup, createReporter, fail } from '../common/session.ts';
import { printOut } from '../common/terminal.ts';

export function contextCommands(): Command {
  const context = clientGroup('context', 'list, select and remove the clusters saved by carillon login');
  context
    .command('list')
    .description('list the saved contexts; * marks the current one')
    .option('--json', 'print JSON, without the credentials')
    .action(({ json }: { readonly json?: boolean }) => print(() => listContexts(json === true)));
  context
    .command('use')
    .description('select the context that commands use')
    .argument('<name>', 'context name')
    .action((name: string) => print(() => selectCurrent(name)));
  context
    .command('remove')
    .description('delete a context and its credential, without ending its session')
    .argument('<name>', 'context name')
    .action((name: string) => print(() => removeContext(name)));
  return context;
}

function print(act: () => string): void {
  try {
    printOut(act());
  } catch (error) {
    fail(error);
  }
}

function listContexts(isJson: boolean): string {
  const { current, contexts } = readContexts();
  const items = contexts.map(({ name, url, user = null, expires_at = null }) => ({
    name,
    current: name === (requestedContext({}) || current),
    url: redactUrl(url),
    user,
    expires_at,
  }));
  if (isJson) return `${JSON.stringify(items)}\n`;
  const rows = items.map((one) => [
    `${one.name}${one.current ? ' *' : ''}`,
    one.url,
    cellText(one.user),
    relativeTime(one.expires_at, Date.now()),
  ]);
  return table(['NAME', 'URL', 'USER', 'EXPIRES'], rows, 'there are no contexts: create one with carillon login URL');
}

function selectCurrent(name: string): string {
  const saved = readContexts();
  writeContexts({ ...saved, current: contextNamed(saved, name).name });
  for (const variable of ['CARILLON_URL', 'CARILLON_TOKEN', 'CARILLON_CONTEXT'])
    if (process.env[variable]) createReporter(false).warn(`${variable} is set, and takes precedence`);
  return `the current context is ${name}\n`;
}

/** Selects no other context in its place: the next command would go to an unexpected cluster. */
function removeContext(name: string): string {
  const saved = readContexts();
  const removed = contextNamed(saved, name);
  const contexts = saved.contexts.filter((one) => one !== removed);
  writeContexts({ current: saved.current === name ? undefined : saved.current, contexts });
  return `context ${name} is removed\n`;
}
