/** Converts the pod of a Kubernetes CronJob to a task: the executor and options that say what a job runs. */

import { withoutEmpty } from '../../jobs/import/import.ts';
import { shellQuote } from '../../jobs/options/split-words.ts';
import { formatSize } from '../../jobs/values/size.ts';
import { VARIABLE_NAME } from '../../jobs/values/variables.ts';
import { type ResolvedContainer, resolveContainer } from './kubernetes-variables.ts';
import { type Fields, fieldsIn, listIn, wordsIn } from './manifests.ts';

export const TASK_EXECUTORS = ['kubernetes', 'container', 'shell'] as const;
export type TaskExecutor = (typeof TASK_EXECUTORS)[number];

export interface Task {
  /** The job fields that say what to run, such as `executor` and `executor_config`. */
  readonly fields: Fields;
  readonly notes: readonly string[];
}

/** Converts a CronJob's `jobTemplate` for the given executor, or returns the reason why it cannot be imported. */
export function taskBy(executor: TaskExecutor, template: Fields, namespace: string): Task | string {
  const pod = fieldsIn(template, 'spec', 'template', 'spec');
  const [container, ...others] = listIn(pod, 'containers');
  if (container === undefined) return 'it has no container';
  if (executor === 'kubernetes') return inKubernetes(template, namespace);
  const notes = [...listIn(pod, 'initContainers'), ...others].map(
    ({ name }) => `container ${String(name)}: only the first container is imported`,
  );
  const task = (executor === 'container' ? inContainer : inShell)(
    container,
    pod,
    resolveContainer(container, namespace),
  );
  return typeof task === 'string' ? task : { ...task, notes: [...notes, ...task.notes] };
}

/** Uses plain executor options (the "short form") if image, command and environment suffice, else a Job manifest. */
function inKubernetes(template: Fields, namespace: string): Task {
  const short = shortForm(template);
  if (short !== undefined) return { fields: kubernetes({ ...short, namespace }), notes: [] };
  const spec = fieldsIn(template, 'spec');
  const pod = fieldsIn(spec, 'template', 'spec');
  // Carillon handles retries, timeouts and cleanup itself.
  const others = Object.fromEntries(Object.entries(spec).filter(([name]) => !OWN_FIELDS.has(name)));
  const manifest = {
    apiVersion: 'batch/v1',
    kind: 'Job',
    ...(template['metadata'] === undefined ? {} : { metadata: template['metadata'] }),
    spec: { ...others, template: { ...fieldsIn(spec, 'template'), spec: { ...pod, restartPolicy: 'Never' } } },
  };
  return { fields: kubernetes({ namespace, manifest }), notes: [] };
}

function kubernetes(options: Fields): Fields {
  return { executor: 'kubernetes', executor_config: withoutEmpty(options) };
}

const SHORT_POD = new Set(['containers', 'restartPolicy', 'serviceAccountName', 'serviceAccount']);
const SHORT_CONTAINER = new Set(['name', 'image', 'imagePullPolicy', 'command', 'args', 'env', 'resources']);
const OWN_FIELDS = new Set(['backoffLimit', 'activeDeadlineSeconds', 'ttlSecondsAfterFinished']);
const SHORT_JOB = new Set(['template', ...OWN_FIELDS]);

function shortForm(template: Fields): Fields | undefined {
  const job = fieldsIn(template, 'spec');
  const pod = fieldsIn(job, 'template', 'spec');
  const containers = listIn(pod, 'containers');
  const [container = {}] = containers;
  const variables = listIn(container, 'env');
  const memory = memoryOf(container);
  const [command, args] = [wordsIn(container, 'command'), wordsIn(container, 'args')];
  const isShort =
    containers.length === 1 &&
    template['metadata'] === undefined &&
    fieldsIn(job, 'template')['metadata'] === undefined &&
    hasOnly(job, SHORT_JOB) &&
    hasOnly(pod, SHORT_POD) &&
    hasOnly(container, SHORT_CONTAINER) &&
    variables.every(({ name, valueFrom }) => !valueFrom && VARIABLE_NAME.test(String(name))) &&
    pullPolicy(container) === defaultPullPolicy(container) &&
    // `args` without `command` go to the image's entrypoint, which the short form cannot express.
    (args.length === 0 || command.length > 0) &&
    (container['resources'] === undefined || memory.isAll);
  if (!isShort) return undefined;
  return {
    image: container['image'],
    command: lineOf([...command, ...args]),
    env:
      variables.length === 0
        ? undefined
        : Object.fromEntries(variables.map(({ name, value }) => [name, String(value ?? '')])),
    service_account: pod['serviceAccountName'] ?? pod['serviceAccount'],
    mem_limit: memory.limit,
  };
}

/** `Always` for an untagged or `latest` image, else `IfNotPresent`. */
function defaultPullPolicy({ image }: Fields): string {
  return /:(?!latest$)[^/]+$/.test(String(image)) ? 'IfNotPresent' : 'Always';
}

function pullPolicy(container: Fields): string {
  return String(container['imagePullPolicy'] ?? defaultPullPolicy(container));
}

function inContainer(container: Fields, pod: Fields, { env, command, args, notes }: ResolvedContainer): Task {
  const security = securityOf(container, pod);
  const { runAsUser = null, runAsGroup = null, ...others } = security;
  const { volumes, lost: unmounted } = volumesOf(container, pod);
  const pull = PULL.get(pullPolicy(container));
  const config = {
    image: container['image'],
    entrypoint: lineOf(command),
    command: lineOf(args),
    env,
    cwd: container['workingDir'],
    user: runAsUser === null ? undefined : [runAsUser, runAsGroup ?? []].flat().join(':'),
    volumes,
    pull,
    mem_limit: memoryOf(container).limit,
  };
  const fields = { executor: 'container', executor_config: withoutEmpty(config) };
  const dropped = droppedNotes(container, pod, { securityContext: runAsUser === null ? security : others });
  return { fields, notes: [...notes, ...unmounted, ...dropped] };
}

const PULL: ReadonlyMap<string, string> = new Map([
  ['Always', 'always'],
  ['Never', 'never'],
]);

function inShell(container: Fields, pod: Fields, resolved: ResolvedContainer): Task | string {
  const { image, volumeMounts } = container;
  const command = [...resolved.command, ...resolved.args];
  if (command.length === 0)
    return `it runs the entrypoint of the image ${String(image)}, but a shell job needs an explicit command`;
  const [program = '', flag, line, ...rest] = command;
  const isLine = /^(?:\/usr)?(?:\/bin\/)?sh$/.test(program) && flag === '-c' && line !== undefined && rest.length === 0;
  const config = withoutEmpty({ cwd: container['workingDir'], mem_limit: memoryOf(container).limit });
  const fields = {
    command: isLine ? line : command.map(shellQuote).join(' '),
    executor_config: Object.keys(config).length === 0 ? undefined : config,
    env: resolved.env,
  };
  const notes = [
    `the command runs on a node, which needs what is in the image ${String(image)}`,
    ...(resolved.command.length === 0
      ? ["the args follow the image's entrypoint: if it has one, add it to the command"]
      : []),
    ...resolved.notes,
    ...droppedNotes(container, pod, { securityContext: securityOf(container, pod), volumeMounts }),
  ];
  return { fields, notes };
}

/** Warns about settings that only Kubernetes can apply. `others` are those that this executor drops too. */
function droppedNotes(container: Fields, pod: Fields, others: Fields): readonly string[] {
  const { nodeSelector, nodeName, affinity, serviceAccountName, imagePullSecrets, hostNetwork, hostAliases } = pod;
  const { lifecycle, livenessProbe } = container;
  const settings = {
    ...{ nodeSelector, nodeName, affinity, serviceAccountName, imagePullSecrets, hostNetwork, hostAliases },
    ...{ lifecycle, livenessProbe, 'limits.cpu': fieldsIn(container, 'resources', 'limits')['cpu'] },
    ...others,
  };
  const names = Object.entries(settings)
    .filter(([, value]) => value && (typeof value !== 'object' || Object.keys(value).length > 0))
    .map(([name]) => name);
  return names.length === 0 ? [] : [`these pod settings were dropped: ${names.join(', ')}`];
}

function securityOf(container: Fields, pod: Fields): Fields {
  return { ...fieldsIn(pod, 'securityContext'), ...fieldsIn(container, 'securityContext') };
}

function volumesOf(
  container: Fields,
  pod: Fields,
): { readonly volumes: string | undefined; readonly lost: readonly string[] } {
  const paths = new Map(listIn(pod, 'volumes').map((volume) => [volume['name'], fieldsIn(volume, 'hostPath')['path']]));
  const mounts: string[] = [];
  const lost: string[] = [];
  for (const { name, mountPath, subPath, readOnly } of listIn(container, 'volumeMounts')) {
    const path = paths.get(name);
    if (typeof path === 'string')
      mounts.push(`${path}${subPath ? `/${subPath}` : ''}:${String(mountPath)}${readOnly === true ? ':ro' : ''}`);
    else lost.push(`volume ${String(name)} at ${String(mountPath)} is not a host path: add one to volumes`);
  }
  return { volumes: mounts.length === 0 ? undefined : mounts.join(), lost };
}

const UNITS: Readonly<Record<string, number>> = {
  '': 1,
  k: 1e3,
  M: 1e6,
  G: 1e9,
  T: 1e12,
  Ki: 2 ** 10,
  Mi: 2 ** 20,
  Gi: 2 ** 30,
  Ti: 2 ** 40,
};

/** `isAll` is true if the memory limit is the only resource setting. */
function memoryOf(container: Fields): { readonly limit: string | undefined; readonly isAll: boolean } {
  const resources = fieldsIn(container, 'resources');
  const limits = fieldsIn(resources, 'limits');
  const [, amount, unit = ''] = /^(\d+(?:\.\d+)?)([kMGT]i?|Ki)?$/.exec(String(limits['memory'] ?? '')) ?? [];
  const bytes = amount === undefined ? undefined : Math.floor(Number(amount) * (UNITS[unit] ?? 1));
  const isAll = bytes !== undefined && hasOnly(resources, new Set(['limits'])) && hasOnly(limits, new Set(['memory']));
  return { limit: bytes ? formatSize(bytes) : undefined, isAll };
}

/** Formats arguments as a command line, or as a JSON list if they contain single quotes or newlines. */
function lineOf(list: readonly string[]): string | undefined {
  if (list.length === 0) return undefined;
  return list.some((word) => /['\n]/.test(word)) ? JSON.stringify(list) : list.map(shellQuote).join(' ');
}

function hasOnly(fields: Fields, names: ReadonlySet<string>): boolean {
  return Object.keys(fields).every((name) => names.has(name));
}
