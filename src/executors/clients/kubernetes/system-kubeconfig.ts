/** Finds the cluster and its credentials as `kubectl` does. */
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, join } from 'node:path';
import { KubeConfig } from '@kubernetes/client-node';
import { messageOf } from '../../../base/errors.ts';
import { AttemptFailure } from '../../attempt-failure.ts';

/** Present in every pod that has a service account. */
const ACCOUNT = '/var/run/secrets/kubernetes.io/serviceaccount/token';

/** Throws an `AttemptFailure` if no cluster is configured; the library would fall back to localhost. */
export function findCluster({ kubeconfig, context }: { readonly kubeconfig: string; readonly context: string }): {
  readonly config: KubeConfig;
  readonly server: URL;
} {
  const named = kubeconfig || process.env['KUBECONFIG'] || join(homedir(), '.kube', 'config');
  try {
    const files = named.split(delimiter).filter((path) => existsSync(path));
    if (files.length === 0 && (kubeconfig !== '' || !existsSync(ACCOUNT))) throw new Error(`there is no ${named}`);
    const config = files.length === 0 ? ofThisPod() : merged(files);
    if (context !== '') config.setCurrentContext(context);
    const server = config.getCurrentCluster()?.server;
    if (server === undefined) throw new Error(`${named} has no context ${config.getCurrentContext() || '(current)'}`);
    return { config, server: new URL(server) };
  } catch (error) {
    throw new AttemptFailure('no cluster', `kubernetes: no cluster is configured: ${messageOf(error)}`);
  }
}

function ofThisPod(): KubeConfig {
  const config = new KubeConfig();
  config.loadFromCluster();
  return config;
}

/** Merges kubeconfig files. The first one to define a name or the current context wins. */
function merged(files: readonly string[]): KubeConfig {
  const all = files.map((file) => {
    const config = new KubeConfig();
    config.loadFromFile(file);
    return config;
  });
  const config = new KubeConfig();
  config.loadFromOptions({
    clusters: firstOfName(all.flatMap(({ clusters }) => clusters)),
    users: firstOfName(all.flatMap(({ users }) => users)),
    contexts: firstOfName(all.flatMap(({ contexts }) => contexts)),
    currentContext: all.map((one) => one.getCurrentContext()).find(Boolean) ?? '',
  });
  return config;
}

function firstOfName<Item extends { readonly name: string }>(items: readonly Item[]): Item[] {
  return items.filter(({ name }, at) => items.findIndex((item) => item.name === name) === at);
}
