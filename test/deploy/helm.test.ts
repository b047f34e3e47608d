/** Checks that `helm` accepts the chart, and that each rendered object matches the Kubernetes API schema. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { promisify } from 'node:util';
import * as models from '@kubernetes/client-node';
import { parseAllDocuments } from 'yaml';
import { findOnPath } from '../helpers/debian-package.ts';
import { projectRoot } from '../helpers/project-root.ts';

const run = promisify(execFile);
const CHART = join(projectRoot(), 'deploy', 'helm');
/** Some builds of helm assume an older version than the chart allows. */
const KUBERNETES = ['--kube-version', '1.31.0'];

const SECURE = { encryption: 'required', 'agents.identities': true };
const EXPOSED = { 'ingress.enabled': true, 'serviceMonitor.enabled': true };

const helm = 'helm';
/** `npm run test:deploy` must not pass without having checked the chart. */
const isRequired = process.env['CARILLON_TEST_DEPLOY'] === '1';
const skip = !isRequired && (await findOnPath(helm)) === undefined && 'there is no helm on the PATH';

interface Manifest {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly spec?: Readonly<Record<string, unknown>>;
}

describe('the Helm chart', { skip }, () => {
  /** Renders the chart. Values are keyed by path, such as `agents.replicas`. */
  async function render(
    overrides: Readonly<Record<string, unknown>> = {},
    flags: readonly string[] = [],
  ): Promise<readonly Manifest[]> {
    const values = Object.entries(overrides).flatMap(([path, value]) => [
      '--set-json',
      `${path}=${JSON.stringify(value)}`,
    ]);
    const { stdout } = await run(helm, ['template', 'carillon', CHART, ...KUBERNETES, ...values, ...flags]);
    return parseAllDocuments(stdout).flatMap((document) => (document.toJS() as Manifest | null) ?? []);
  }

  test('the chart passes helm lint', async () => {
    const { stdout } = await run(helm, ['lint', '--strict', CHART]);

    assert.match(stdout, /0 chart\(s\) failed/);
  });

  test('the chart renders objects that match the Kubernetes API schema', async () => {
    const withAllFeatures = await render({
      'agents.autoscaling.enabled': true,
      ingress: { enabled: true, tlsSecret: 'tls' },
      'serviceMonitor.enabled': true,
      'nats.url': 'nats://nats:4222',
      'servers.env.CARILLON_LOG_LEVEL': 'debug',
      'kubernetesJobs.enabled': true,
    });

    const errors = [...(await render()), ...withAllFeatures, ...(await render({ ...SECURE, ...EXPOSED }))].flatMap(
      (object) => {
        // A custom resource, which has no built-in schema.
        if (object.kind === 'ServiceMonitor') return [];
        const version = object.apiVersion.split('/').at(-1) ?? '';
        return schemaErrors(object, `${version[0]?.toUpperCase()}${version.slice(1)}${object.kind}`, object.kind);
      },
    );

    assert.deepEqual(errors, []);
  });

  test('the chart replaces one server at a time', async () => {
    const objects = await render({ 'agents.replicas': 8 });

    const [servers, agents] = ['StatefulSet', 'Deployment'].map((kind) => objects.find((o) => o.kind === kind)?.spec);
    assert.deepEqual(servers?.['updateStrategy'], { type: 'RollingUpdate' });
    for (const spec of [servers, agents]) assert.match(JSON.stringify(spec), /"readinessProbe":[^}]*"\/readyz"/);
  });

  test('a rollout never has more agents than replicas, unless there is only one or agents.surge is set', async () => {
    const rollout = async (agents: object) =>
      Object((await render({ agents })).find(({ kind }) => kind === 'Deployment')?.spec?.['strategy']).rollingUpdate;
    const stopFirst = { maxUnavailable: 1, maxSurge: 0 };
    const startFirst = { maxUnavailable: 0, maxSurge: '25%' };

    assert.deepEqual(await rollout({ replicas: 2 }), stopFirst);
    assert.deepEqual(await rollout({ replicas: 1, autoscaling: { enabled: true } }), stopFirst);
    assert.deepEqual(await rollout({ replicas: 1 }), startFirst);
    assert.deepEqual(await rollout({ replicas: 1, surge: false }), stopFirst);
    assert.deepEqual(await rollout({ surge: true }), startFirst);
    await assert.rejects(rollout({ surge: 'flase' }), /agents.surge must be true, false or null/);
  });

  test('the chart passes environment variables through, including those from secrets, and mounts volumes', async () => {
    const secret = { valueFrom: { secretKeyRef: { name: 'backup', key: 'password' } } };
    const volume = { name: 'reports', nfs: { server: 'files', path: '/reports' } };
    const mount = { name: 'reports', mountPath: '/reports' };
    const values = {
      env: { TEXT: 'say "so"', NUMBER: 10_000_000, SWITCH: false, SECRET: secret },
      ...{ volumes: [volume], volumeMounts: [mount] },
    };

    const pods = podsOf(await render({ servers: values, agents: values }));

    assert.equal(pods.length, 2);
    for (const { containers, volumes } of pods) {
      assert.deepEqual(containers[0]?.env.slice(-4), [
        { name: 'NUMBER', value: '10000000' },
        { name: 'SECRET', ...secret },
        { name: 'SWITCH', value: 'false' },
        { name: 'TEXT', value: 'say "so"' },
      ]);
      assert.deepEqual([volumes.at(-1), containers[0]?.volumeMounts.at(-1)], [volume, mount]);
    }
  });

  test('backup.dir turns on continuous backup and await-restore, and only servers get the credentials', async () => {
    const backup = { 'backup.dir': 's3://bucket/carillon', 'backup.credentialsSecret': 'store' };

    const objects = await render(backup);

    const [server] = podsOf(objects.filter(({ kind }) => kind === 'StatefulSet'))[0]?.containers ?? [];
    assert.deepEqual(server?.env.slice(-5), [
      { name: 'CARILLON_BACKUP_DIR', value: 's3://bucket/carillon' },
      { name: 'CARILLON_BACKUP_EVERY', value: '24h' },
      { name: 'CARILLON_BACKUP_KEEP', value: '14' },
      { name: 'CARILLON_BACKUP_CONTINUOUS', value: 'true' },
      { name: 'CARILLON_AWAIT_RESTORE', value: 'true' },
    ]);
    assert.deepEqual(Object(server).envFrom, [{ secretRef: { name: 'store' } }]);
    const others = [
      objects.filter(({ kind }) => kind !== 'StatefulSet'),
      await render(),
      await render({ backup: null }),
    ];
    assert.doesNotMatch(JSON.stringify(others), /BACKUP|AWAIT_RESTORE|envFrom/);
  });

  test('a backup folder must be on an added volume', async () => {
    const mounted = { 'servers.volumeMounts': [{ name: 'backups', mountPath: '/backups' }] };

    for (const folder of ['/backups', '/backups/prod']) await render({ ...mounted, 'backup.dir': folder });
    for (const folder of ['/data/backups', '/backups-2'])
      await assert.rejects(render({ ...mounted, 'backup.dir': folder }), /backup.dir must be an s3/);
  });

  test("a user's environment variable overrides the value set by the chart", async () => {
    const values = { env: { CARILLON_HTTP_ADDR: '0.0.0.0:8080' } };

    const pods = podsOf(await render({ servers: values, agents: values }));

    const found = pods.flatMap(({ containers }) => containers[0]?.env.filter(({ name }) => name in values.env));
    assert.deepEqual(found, new Array(2).fill({ name: 'CARILLON_HTTP_ADDR', value: '0.0.0.0:8080' }));
  });

  test('the chart enables job isolation by default in a new installation, but not on an upgrade or with `existingSecret`', async () => {
    const startUsers = async (values: Readonly<Record<string, unknown>>, ...flags: readonly string[]) =>
      podsOf(await render(values, flags)).map(({ securityContext, containers }) => [
        securityContext.runAsUser,
        containers[0]?.env.some(({ name }) => name === 'CARILLON_JOB_USER'),
      ]);
    const [isolated, notIsolated] = [new Array(2).fill([0, true]), new Array(2).fill([1000, false])];

    assert.deepEqual(await startUsers({}), isolated);
    assert.deepEqual(await startUsers({ isolateJobs: true }, '--is-upgrade'), isolated);
    assert.deepEqual(await startUsers({}, '--is-upgrade'), notIsolated);
    assert.deepEqual(await startUsers({ existingSecret: 'keys', encryption: 'required' }), notIsolated);
    assert.deepEqual(await startUsers({ isolateJobs: false }), notIsolated);
    assert.deepEqual(await startUsers({ 'kubernetesJobs.enabled': true }), notIsolated);
    await assert.rejects(render({ isolateJobs: true, 'kubernetesJobs.enabled': true }), /cannot be combined/);
  });

  test('the chart refuses to turn literal payloads off, and otherwise ignores that value', async () => {
    await assert.rejects(render({ literalPayloads: false }), /payloads are always literal/);
    assert.doesNotMatch(JSON.stringify(await render({ literalPayloads: true })), /LITERAL/);
  });

  test('the chart refuses the old set of defaults, and otherwise ignores that value', async () => {
    await assert.rejects(render({ defaults: 2026 }), /default-targets all/);
    assert.doesNotMatch(JSON.stringify(await render({ defaults: 2027 })), /CARILLON_DEFAULTS/);
  });

  test('a new release has encryption and agent identities', async () => {
    const text = JSON.stringify(await render(EXPOSED));

    assert.equal(text.match(/"CARILLON_ENCRYPTION","value":"required"/g)?.length, 2);
    assert.match(text, /CARILLON_JOIN_TOKEN_FILE/);
    assert.doesNotMatch(JSON.stringify(await render({ 'kubernetesJobs.enabled': true })), /JOIN_TOKEN/);
  });

  test('a release without encryption stays so in an upgrade, also for its new agents', async () => {
    for (const objects of [
      await render(EXPOSED, ['--is-upgrade']),
      await render({ ...EXPOSED, encryption: false }),
      await render({ ...EXPOSED, encryption: 'off', existingSecret: 'keys' }),
      await render({ ...EXPOSED, 'nats.url': 'nats://nats' }),
    ]) {
      assert.equal(JSON.stringify(objects).match(/"CARILLON_ENCRYPTION","value":"off"/g)?.length, 2);
      assert.doesNotMatch(JSON.stringify(objects), /JOIN_TOKEN|TLS_NAMES|setup|https/i);
    }
  });

  test('the chart asks for `encryption` if it cannot tell an installation from an upgrade', async () => {
    await assert.rejects(render({ existingSecret: 'keys' }), /set encryption to required for a new release/);
  });

  test('An agent pod with an identity cannot read the cluster key or the admin token', async () => {
    const objects = await render({ ...SECURE, existingSecret: 'server-keys' });

    const textOf = (expected: string) => JSON.stringify(objects.filter(({ kind }) => kind === expected));
    assert.match(textOf('StatefulSet'), /"CARILLON_ENCRYPTION","value":"required".*server-keys/);
    assert.match(textOf('Deployment'), /"automountServiceAccountToken":false.*CARILLON_JOIN_TOKEN_FILE/);
    assert.doesNotMatch(textOf('Deployment') + textOf('Role'), /server-keys|cluster-key|api-token/);
  });

  test('the chart lets Prometheus and the Ingress reach encrypted servers, without the admin token', async () => {
    const objects = await render({ ...SECURE, ...EXPOSED, tlsNames: ['jobs.example.org'] });

    const textOf = (expected: string) => JSON.stringify(objects.find(({ kind }) => kind === expected));
    assert.match(textOf('ServiceMonitor'), /"server".*"https".*"metrics-token".*"agent".*"agent-metrics-token"/);
    assert.doesNotMatch(textOf('ServiceMonitor'), /api-token/);
    assert.match(textOf('Ingress'), /backend-protocol":"HTTPS"/);
    assert.match(textOf('StatefulSet'), /"carillon,carillon\.default,[^"]*,jobs\.example\.org"/);
  });

  test('the chart refuses security values that contradict each other', async () => {
    const withJobs = { ...SECURE, 'kubernetesJobs.enabled': true };

    await assert.rejects(render({ encryption: true }), /must be off, optional or required/);
    await assert.rejects(render({ ...SECURE, encryption: 'off' }), /needs encryption/);
    await assert.rejects(render({ ...SECURE, 'nats.url': 'nats://nats' }), /needs the built-in NATS/);
    await assert.rejects(render({ ...SECURE, 'agents.env.CARILLON_TAG': 'a=b' }), /use agents.tags/);
    await assert.rejects(render({ 'agents.identities': false, ...EXPOSED }), /needs agents.identities/);
    await assert.rejects(render(withJobs), /only other namespaces/);
    await render({ ...withJobs, 'kubernetesJobs.namespaces': ['batch'] });
  });

  test('the chart sets the number of agent replicas, unless autoscaling is enabled', async () => {
    const replicas = async (agents: object) =>
      (await render({ agents })).find(({ kind }) => kind === 'Deployment')?.spec?.['replicas'];

    assert.deepEqual(
      [await replicas({}), await replicas({ replicas: 0 }), await replicas({ replicas: 100 })],
      [2, 0, 100],
    );
    assert.equal(await replicas({ autoscaling: { enabled: true } }), undefined);
  });
});

interface PodSpec {
  readonly securityContext: { readonly runAsUser: number };
  readonly containers: readonly {
    readonly env: readonly { readonly name: string }[];
    readonly volumeMounts: readonly object[];
  }[];
  readonly volumes: readonly object[];
}

function podsOf(objects: readonly Manifest[]): readonly PodSpec[] {
  const nodes = objects.filter(({ kind }) => kind !== 'Job');
  const templates = nodes.map(({ spec }) => spec?.['template'] as { readonly spec: PodSpec } | undefined);
  return templates.flatMap((template) => template?.spec ?? []);
}

interface Attribute {
  readonly baseName: string;
  readonly type: string;
}

/** `type` is a type name of the generated client, such as `V1Service`, `Array<V1Container>` or `string`. */
function schemaErrors(value: unknown, type: string, path: string): string[] {
  const item = /^Array<(.*)>$/.exec(type)?.[1];
  if (item !== undefined) {
    if (!Array.isArray(value)) return [`${path} is not an array`];
    return value.flatMap((element, index) => schemaErrors(element, item, `${path}[${index}]`));
  }
  const valueType = /^\{ \[key: string\]: (.*); \}$/.exec(type)?.[1];
  if (valueType !== undefined)
    return Object.entries(Object(value)).flatMap(([key, item]) => schemaErrors(item, valueType, `${path}.${key}`));
  const model = (models as unknown as Readonly<Record<string, { attributeTypeMap?: readonly Attribute[] }>>)[type];
  if (model?.attributeTypeMap === undefined) {
    const isValid = type === 'any' || type === 'IntOrString' || typeof value === type;
    return isValid ? [] : [`${path} is ${JSON.stringify(value)}, not a ${type}`];
  }
  const fieldTypes = new Map(model.attributeTypeMap.map((attribute) => [attribute.baseName, attribute.type]));
  return Object.entries(Object(value)).flatMap(([key, item]) => {
    const expected = fieldTypes.get(key);
    return expected === undefined ? [`${path}.${key} is unknown`] : schemaErrors(item, expected, `${path}.${key}`);
  });
}
