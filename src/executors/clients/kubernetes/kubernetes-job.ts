/** Builds the Kubernetes Job for an attempt, from options such as `image` or from the user's manifest. */
import { sha256Hex } from '../../../base/hash.ts';
import type { KUBERNETES } from '../../../jobs/executor-kinds/kubernetes-kind.ts';
import type { OptionValues } from '../../../jobs/options/option.ts';
import { AttemptFailure } from '../../attempt-failure.ts';
import type { ClientContext } from '../common/client-context.ts';
import { REMOVAL } from '../common/remote-work-executor.ts';

export type KubernetesOptions = OptionValues<typeof KUBERNETES.options>;
type Fields = Readonly<Record<string, unknown>>;

export interface JobManifest extends Fields {
  readonly metadata: Fields & { readonly name: string; readonly namespace?: string };
}

/** TTL of a finished Job; overrides the manifest. Keeps the outcome readable, and cleans up after a lost node. */
const KEPT_SECONDS = 3_600;
/**
 * Kubernetes creates this file in every container and reports 4 KiB of it on termination:
 * https://kubernetes.io/docs/tasks/debug/debug-application/determine-reason-pod-failure/
 */
const REPORT_PATH = '/dev/termination-log';
const REPORT = 'CARILLON_REPORT';
const TARGET = 'carillon.dev/target';
const ATTEMPT = 'carillon.dev/attempt';
const CLUSTER = 'carillon.dev/cluster';
const WORK = 'carillon.dev/work';

export interface JobContext extends Pick<ClientContext, 'execution' | 'call'> {
  /** The Carillon cluster's name. Several clusters may share a namespace and use the same run IDs. */
  readonly cluster: string;
}

type Labels = Readonly<Record<string, string>>;

export function targetSelector(context: JobContext): string {
  return `${TARGET}=${targetOf(context)}`;
}

/** Filters out objects of other clusters and later attempts. A Job without a cluster label counts as this cluster's. */
export function isOwn(labels: Labels = {}, { cluster, call }: JobContext): boolean {
  return (labels[CLUSTER] ?? labelFrom(cluster)) === labelFrom(cluster) && Number(labels[ATTEMPT]) <= call.attempt;
}

/** Whether an earlier attempt's Job was created with the same options. */
export function hasSameOptions(labels: Labels = {}, options: KubernetesOptions): boolean {
  return labels[WORK] === workLabel(options);
}

function workLabel(options: KubernetesOptions): string {
  return sha256Hex(JSON.stringify(options)).slice(0, 16);
}

/** Label values must start and end with a letter or digit. */
function labelFrom(cluster: string): string {
  return cluster.replace(/^[-_]+|[-_]+$/g, '');
}

function targetOf({ execution, call }: JobContext): string {
  return execution.replace(REMOVAL, '').slice(0, -`-${call.attempt}`.length);
}

/** Deterministic per attempt, so that a retried request cannot create a second Job. */
function nameOf({ cluster, execution, call }: JobContext): string {
  return `${slugOf(call.job)}-${sha256Hex(`${cluster}/${execution}`).slice(0, 10)}`;
}

export function jobManifest(
  options: KubernetesOptions,
  context: JobContext,
  variables: Readonly<Record<string, string>>,
  readYaml: (text: string) => unknown,
): JobManifest {
  const given =
    options.manifest === ''
      ? shortForm(options, variables, context.call.masked)
      : readManifest(options.manifest, readYaml);
  const [metadata, spec] = [fieldsIn(given, 'metadata'), fieldsIn(given, 'spec')];
  const template = fieldsIn(spec, 'template');
  const pod = fieldsIn(template, 'spec');
  const { generateName: _prefix, ...others } = metadata;
  const ownerLabels = {
    [TARGET]: targetOf(context),
    [ATTEMPT]: String(context.call.attempt),
    [CLUSTER]: labelFrom(context.cluster),
  };
  const podMetadata = fieldsIn(template, 'metadata');
  return {
    ...given,
    metadata: {
      ...others,
      name: nameOf(context),
      labels: { ...fieldsIn(metadata, 'labels'), ...ownerLabels, [WORK]: workLabel(options) },
    },
    spec: {
      // Carillon handles retries itself.
      backoffLimit: 0,
      ...spec,
      ttlSecondsAfterFinished: KEPT_SECONDS,
      template: {
        ...template,
        metadata: { ...podMetadata, labels: { ...fieldsIn(podMetadata, 'labels'), ...ownerLabels } },
        spec: {
          restartPolicy: 'Never',
          terminationGracePeriodSeconds: Math.ceil(context.call.graceMs / 1_000),
          ...pod,
          ...(Array.isArray(pod['containers']) ? { containers: withReport(pod['containers']) } : {}),
        },
      },
    },
  };
}

/** The first container does the work. Points `CARILLON_REPORT` at its termination message path. */
function withReport([first, ...others]: readonly unknown[]): readonly unknown[] {
  if (first === undefined) return others;
  const work = asFields(first, 'a container');
  const { env, terminationMessagePath: path } = work;
  const given = env ?? [];
  if (!Array.isArray(given)) throw invalidManifest('env must be a list');
  const report = { name: REPORT, value: typeof path === 'string' && path !== '' ? path : REPORT_PATH };
  const isNamed = given.some((variable) => asFields(variable, 'an item of env')['name'] === REPORT);
  return [{ ...work, env: isNamed ? given : [...given, report] }, ...others];
}

function shortForm(
  options: KubernetesOptions,
  variables: Readonly<Record<string, string>>,
  secrets: readonly string[] = [],
): Fields {
  const { image, command, env, service_account: account, mem_limit: memory } = options;
  const container = {
    name: 'job',
    image: image.trim(),
    ...(command.length === 0 ? {} : { command }),
    env: Object.entries({ ...variables, ...env }).map(([name, value]) => ({
      name,
      value: Object.hasOwn(env, name) ? escapeSecrets(value, secrets) : escapeVariables(value),
    })),
    ...(memory === null ? {} : { resources: { limits: { memory: String(memory) } } }),
  };
  const spec = { containers: [container], ...(account === '' ? {} : { serviceAccountName: account }) };
  return { apiVersion: 'batch/v1', kind: 'Job', spec: { template: { spec } } };
}

/** Escapes `$`, because Kubernetes expands `$(NAME)` in values and reads `$$` as `$`. */
function escapeVariables(text: string): string {
  return text.replaceAll('$', '$$$$');
}

/** Escapes only the secrets in a value, so that the user's own variable references still expand. */
function escapeSecrets(text: string, secrets: readonly string[]): string {
  const [longest, ...others] = secrets
    .filter((secret) => secret.includes('$'))
    .sort((left, right) => right.length - left.length);
  if (longest === undefined) return text;
  return text
    .split(longest)
    .map((part) => escapeSecrets(part, others))
    .join(escapeVariables(longest));
}

function readManifest(text: string, readYaml: (text: string) => unknown): Fields {
  let found: unknown;
  try {
    found = readYaml(text);
  } catch (error) {
    throw invalidManifest((error as Error).message);
  }
  const fields = (found ?? {}) as Fields;
  const { kind } = fields;
  if (kind === 'Job') return fields;
  if (kind === 'CronJob') return jobOfCronJob(fields);
  throw invalidManifest(`kind must be Job or CronJob, not ${String(kind)}`);
}

/** Extracts the Job template. The CronJob's schedule is ignored in favour of Carillon's. */
function jobOfCronJob(fields: Fields): Fields {
  const template = fieldsIn(fieldsIn(fields, 'spec'), 'jobTemplate');
  const { namespace } = fieldsIn(fields, 'metadata');
  const metadata = { ...(namespace === undefined ? {} : { namespace }), ...fieldsIn(template, 'metadata') };
  return { ...template, apiVersion: 'batch/v1', kind: 'Job', metadata };
}

function fieldsIn(fields: Fields, name: string): Fields {
  return asFields(fields[name], name);
}

/** Refuses any other value, because adding fields to it would change it before the API server has seen it. */
function asFields(value: unknown, name: string): Fields {
  const found = value ?? {};
  if (typeof found !== 'object' || Array.isArray(found)) throw invalidManifest(`${name} must be a map`);
  return found as Fields;
}

function invalidManifest(message: string): AttemptFailure {
  return new AttemptFailure('bad configuration', `kubernetes: manifest: ${message}`);
}

/** Kubernetes names allow fewer characters than job names. */
function slugOf(job: string): string {
  return (
    job
      .replace(/[^a-z0-9]+/g, '-')
      .replace(/^-+|-+$/g, '')
      .slice(0, 40)
      .replace(/-+$/, '') || 'carillon'
  );
}
