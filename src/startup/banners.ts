/** The text that `server` and `agent` print at start-up: addresses, and the commands to run next. */

import { isLoopbackHost } from '../api/transports/http-guard.ts';
import { URL_DEFAULT } from '../client/addresses.ts';
import { redactUrl } from '../client/client.ts';
import { shellQuote } from '../jobs/options/split-words.ts';
import type { ClusterNode } from './cluster-node.ts';
import { splitHostPort } from './nats/managed-nats-config.ts';
import { hasDerivedToken } from './secrets.ts';
import { JOIN_PORT } from './settings/parsers.ts';
import type { NodeSettings } from './settings/table.ts';

type Shown = Pick<
  NodeSettings,
  | 'nodeName'
  | 'cluster'
  | 'natsUrl'
  | 'natsPeers'
  | 'join'
  | 'clusterKeyFile'
  | 'apiTokenFile'
  | 'bootstrapExpect'
  | 'insecureNoAuth'
  | 'encryption'
  | 'defaults'
>;

export function describeUp(
  kind: 'server' | 'agent',
  settings: Shown,
  version: string,
  { url, address, directory, nats, caPin }: Omit<ClusterNode, 'ended'>,
  isService = false,
): string {
  const { nodeName, cluster, natsUrl, natsPeers } = settings;
  const isJoined = settings.join.length > 0;
  const shownUrl = isJoined ? url.replace(/(?<=\/\/).*/, address) : url;
  const secureUrl = shownUrl.replace('http:', 'https:');
  const here = url === '' ? '' : localUrl(url, shownUrl, caPin);
  // With `--encryption required`, plain HTTP works only on loopback.
  const httpUrl = caPin !== undefined && url.startsWith('https:') ? here : shownUrl;
  return text(
    `carillon ${version}: ${kind} ${nodeName} of cluster ${cluster} is up`,
    '',
    ...(isJoined && kind === 'server' ? [`Page   ${shownUrl}/ui/`] : []),
    ...(url === '' ? [] : [`HTTP   ${httpUrl}`]),
    ...(caPin === undefined ? [] : [`TLS    ${secureUrl} with --ca-pin ${caPin}`]),
    // Prefer the connected server: the configured peers may have been replaced.
    `NATS   ${natsPeers.length === 0 ? redactUrl(natsUrl) : (nats ?? natsPeers.join(', '))}`,
    `Data   ${directory}`,
    '',
    ...(isJoined && kind === 'server' ? firstSteps(settings, here, caPin) : []),
    ...(isService ? [] : ['Ctrl-C stops it.']),
  );
}

export function describeSearch(settings: Shown, version: string, directory: string): string {
  const { nodeName, cluster, bootstrapExpect } = settings;
  const found = `carillon ${version}: server ${nodeName} looks for cluster ${cluster}; its data is in ${directory}`;
  if (bootstrapExpect === 1 || isOnOneMachine(settings)) return text(found);
  return text(
    found,
    '',
    `A new cluster begins with ${bootstrapExpect} servers. On the next machine, with a copy of the key, type:`,
    `  ${commandFor('server', settings)}`,
  );
}

/** Returns the URL for a command line on the server's own machine. */
function localUrl(url: string, advertised: string, caPin: string | undefined): string {
  // The operator's certificate is not valid for loopback.
  if (caPin === undefined && url.startsWith('https:')) return advertised;
  const here = url.replace(/0\.0\.0\.0|\[::\]/, '127.0.0.1');
  return isLoopbackHost(new URL(here).hostname) ? here.replace('https:', 'http:') : here;
}

function firstSteps(settings: Shown, here: string, caPin: string | undefined): readonly string[] {
  const { apiTokenFile, clusterKeyFile } = settings;
  const pin = caPin !== undefined && here.startsWith('https:') ? ` CARILLON_CA_PIN=${caPin}` : '';
  const [command, file] = hasDerivedToken(settings)
    ? ['carillon cluster token', clusterKeyFile]
    : ['cat', apiTokenFile];
  return [
    'The cluster is ready. Begin here with:',
    ...(here === URL_DEFAULT ? [] : [`  export CARILLON_URL=${here}${pin}`]),
    ...(file === '' ? [] : [`  export CARILLON_TOKEN=$(${command} ${shellQuote(file)})     # also for the web UI`]),
    '  carillon cluster status',
    "  carillon job add first --schedule '@every 5s' --command date",
    '',
    ...(isOnOneMachine(settings) ? [] : ['To add a machine that runs jobs:', `  ${agentStep(settings)}`, '']),
  ];
}

function agentStep(settings: Shown): string {
  if (settings.encryption === 'off') return commandFor('agent', settings);
  return 'carillon join-token create     # prints the command to run there';
}

/** Returns the command that starts another node. It is the same on every machine. */
function commandFor(kind: 'server' | 'agent', settings: Shown): string {
  const { join, clusterKeyFile, cluster, bootstrapExpect, encryption } = settings;
  const hosts = join.map((address) => address.replace(new RegExp(`:${JOIN_PORT}$`), ''));
  const words = ['carillon', kind, '--join', hosts.join(), '--cluster-key-file', shellQuote(clusterKeyFile)];
  if (encryption !== 'required') words.push('--encryption', encryption);
  if (cluster !== 'carillon') words.push('--cluster', cluster);
  if (kind === 'server' && bootstrapExpect !== 3) words.push('--bootstrap-expect', String(bootstrapExpect));
  return words.join(' ');
}

function isOnOneMachine({ join }: Shown): boolean {
  return join.every((address) => isLoopbackHost(splitHostPort(address)[0]));
}

function text(...lines: readonly string[]): string {
  return ['', ...lines, '', ''].map((line) => (line === '' ? '' : `  ${line}`)).join('\n');
}
