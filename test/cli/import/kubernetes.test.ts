/** In the importer's notes, `place` is a line number, and `isLeftOut` marks an entry that was not imported. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkJobs } from '../../../src/cli/commands/import/run-import.ts';
import { importCronJobs } from '../../../src/cli/import/kubernetes.ts';
import type { TaskExecutor } from '../../../src/cli/import/kubernetes-task.ts';
import { readManifests } from '../../../src/cli/import/manifests.ts';
import { createIntlZones } from '../../../src/jobs/schedule/time/intl-zones.ts';

function read(text: string, executor: TaskExecutor = 'kubernetes') {
  const imported = importCronJobs(readManifests(text, 'x.yaml'), { executor, zone: 'UTC' });
  return checkJobs(imported, { zones: createIntlZones(), nowMs: Date.UTC(2026, 0, 1) });
}

interface CronJobOverrides {
  readonly spec?: object;
  readonly job?: object;
  readonly pod?: object;
  readonly container?: object;
  readonly metadata?: object;
}

function cronJob({ spec, job, pod, container, metadata }: CronJobOverrides = {}): object {
  const containers = [{ name: 'c', image: 'busybox:1.36', command: ['date'], ...container }];
  return {
    apiVersion: 'batch/v1',
    kind: 'CronJob',
    metadata: { name: 'report', ...metadata },
    spec: {
      schedule: '0 3 * * *',
      jobTemplate: {
        spec: { backoffLimit: 0, ...job, template: { spec: { containers, restartPolicy: 'Never', ...pod } } },
      },
      ...spec,
    },
  };
}

function jobOf(parts: CronJobOverrides, executor?: TaskExecutor): Readonly<Record<string, unknown>> {
  const { jobs, notes } = read(JSON.stringify(cronJob(parts)), executor);
  assert.equal(jobs.length, 1, JSON.stringify(notes));
  return jobs[0]?.document ?? {};
}

test('a simple CronJob becomes a job with plain `kubernetes` executor options instead of a manifest', () => {
  const container = {
    imagePullPolicy: 'IfNotPresent',
    command: ['/bin/sh', '-c'],
    args: ['date; ls'],
    env: [{ name: 'A', value: '1' }],
    resources: { limits: { memory: '128Mi' } },
  };

  assert.deepEqual(jobOf({ container, pod: { serviceAccountName: 'own' }, metadata: { namespace: 'shop' } }), {
    name: 'report',
    schedule: '0 3 * * *',
    timezone: 'UTC',
    executor: 'kubernetes',
    executor_config: {
      image: 'busybox:1.36',
      command: "/bin/sh -c 'date; ls'",
      env: { A: '1' },
      service_account: 'own',
      mem_limit: '128MB',
      namespace: 'shop',
    },
    targets: 1,
    grace: '30s',
  });
});

test('a CronJob that plain executor options cannot express is imported with a full manifest', () => {
  for (const parts of [
    { pod: { volumes: [{ name: 'v', emptyDir: {} }] } },
    { container: { envFrom: [{ secretRef: { name: 's' } }] } },
    { container: { env: [{ name: 'A', valueFrom: { fieldRef: { fieldPath: 'x' } } }] } },
    { container: { command: undefined, args: ['x'] } },
    { container: { resources: { requests: { cpu: '1' } } } },
    { container: { imagePullPolicy: 'Always' } },
    { job: { parallelism: 2 } },
  ]) {
    const { manifest } = jobOf(parts)['executor_config'] as { readonly manifest: Readonly<Record<string, unknown>> };
    const { template, ...spec } = manifest['spec'] as { readonly template: { readonly spec: object } };
    const { containers, ...pod } = { containers: [], ...template.spec };

    assert.equal(manifest['kind'], 'Job');
    assert.deepEqual(spec, 'job' in parts ? parts.job : {});
    assert.deepEqual(pod, { restartPolicy: 'Never', ...('pod' in parts ? parts.pod : {}) });
    assert.equal(containers.length, 1);
  }
});

test('ttlSecondsAfterFinished is dropped, because Carillon deletes finished Jobs', () => {
  const { executor_config: config } = jobOf({ job: { ttlSecondsAfterFinished: 0 } });

  assert.deepEqual(config, { image: 'busybox:1.36', command: 'date' });
});

test('CronJob fields map to the equivalent job fields', () => {
  const table: readonly (readonly [CronJobOverrides, Readonly<Record<string, unknown>>])[] = [
    [{ spec: { timeZone: 'Asia/Tokyo' } }, { timezone: 'Asia/Tokyo' }],
    [{ spec: { schedule: 'CRON_TZ=Asia/Tokyo 0 3 * * *' } }, { timezone: undefined }],
    [{ spec: { concurrencyPolicy: 'Replace' } }, { concurrency: 'replace' }],
    [{ spec: { concurrencyPolicy: 'Allow' } }, { concurrency: undefined }],
    [{ spec: { suspend: true } }, { disabled: true }],
    [{ spec: { startingDeadlineSeconds: 20 } }, { start_within: '20s', catch_up: 'none' }],
    [{ spec: { startingDeadlineSeconds: 300 } }, { start_within: '300s', catch_up: undefined }],
    [{ spec: { successfulJobsHistoryLimit: 0, failedJobsHistoryLimit: 7 } }, { keep_runs: 7 }],
    [{ job: { activeDeadlineSeconds: 90 } }, { timeout: '90s', retries: undefined }],
    [{ job: { backoffLimit: 3 } }, { retries: 3 }],
    [{ job: { backoffLimit: '3', activeDeadlineSeconds: '90' } }, { retries: 3, timeout: '90s' }],
    [{ job: { backoffLimit: undefined } }, { retries: 6 }],
    [{ metadata: { labels: { team: 'db' } } }, { metadata: { team: 'db' } }],
    [{ metadata: { name: 'a.b' } }, { name: 'a-b' }],
  ];

  for (const [parts, fields] of table) {
    const job = jobOf(parts);
    for (const [field, value] of Object.entries(fields)) assert.deepEqual(job[field], value, JSON.stringify(parts));
  }
});

test('a CronJob can be imported to run directly on Carillon nodes, with notes on unsupported settings', () => {
  const container = {
    args: ['a b', '$(B)'],
    workingDir: '/srv',
    env: [{ name: 'B', valueFrom: { secretKeyRef: {} } }],
    volumeMounts: [
      { name: 'host', mountPath: '/data', readOnly: true },
      { name: 'other', mountPath: '/x' },
    ],
  };
  const pod = { volumes: [{ name: 'host', hostPath: { path: '/srv/data' } }], securityContext: { runAsUser: 7 } };
  const [job] = read(JSON.stringify(cronJob({ container, pod })), 'container').jobs;

  assert.deepEqual(job?.document['executor_config'], {
    image: 'busybox:1.36',
    entrypoint: 'date',
    command: "'a b' '$(B)'",
    cwd: '/srv',
    user: '7',
    volumes: '/srv/data:/data:ro',
  });
  assert.deepEqual(
    ['variable B', 'volume other', '$(B)'].filter((part) => !job?.notes.join().includes(part)),
    [],
  );
  assert.equal(jobOf({ container: { command: ['sh', '-c', 'a | b'] } }, 'shell')['command'], 'a | b');
  assert.equal(jobOf({ container: { args: ["it's"] } }, 'shell')['command'], "date 'it'\\''s'");
  assert.equal(read(JSON.stringify(cronJob({ container: { command: undefined } })), 'shell').notes[0]?.isLeftOut, true);
});

test('CronJobs are read from multi-document YAML and from lists, each with its line number and comment', () => {
  const defaultManifest = JSON.stringify(cronJob());
  const shopManifest = JSON.stringify(cronJob({ metadata: { namespace: 'shop' } }));
  const text = `# First\n${defaultManifest}\n---\nkind: Service\n---\nkind: List\nitems:\n  # Second\n  - ${shopManifest}\n`;
  const { jobs, notes } = read(text);

  assert.deepEqual(
    jobs.map(({ place, comment, document }) => [place, comment, document.name]),
    [
      [2, 'First', 'report'],
      [9, 'Second', 'shop-report'],
    ],
  );
  assert.deepEqual(notes, [{ place: 4, text: 'Service is not a CronJob' }]);
});

test('long CronJob names are not truncated, so their files do not collide', () => {
  const name = 'nightly-export-of-all-invoices-for-customers';
  const names = [`${name}-eu`, `${name}-us`, `${name}-us`];
  const text = names
    .map((cronJobName) => JSON.stringify(cronJob({ metadata: { name: cronJobName, namespace: 'shop' } })))
    .join('\n---\n');

  const { jobs } = read(text);

  assert.deepEqual(
    jobs.map(({ document }) => document.name),
    [`${name}-eu`, `${name}-us`, `shop-${name}-us`],
  );
});

test('line endings and a leading comment do not change the job imported from a manifest', () => {
  const text =
    '# Daily\nkind: CronJob\nmetadata:\n  name: a\nspec:\n  schedule: "@daily"\n  jobTemplate: {spec: {template: {spec: {containers: [{image: b}]}}}}\n';
  const [job] = read(text).jobs;

  assert.deepEqual([job?.comment, job?.document.name], ['Daily', 'a']);
  for (const lineEnding of ['\r\n', '\r']) assert.deepEqual(read(text.replaceAll('\n', lineEnding)).jobs, [job]);
});

test('text that is not a manifest is rejected with the reason', () => {
  assert.throws(() => read('kind: {{ .Values.kind }}'), /helm template/);
  assert.throws(() => read('{{- if .x }}\nkind: CronJob'), /helm template/);
  assert.throws(() => read('name;schedule\nx;@daily'), /x\.yaml holds no manifest, but plain text: kubectl get/);
  assert.throws(() => read('a: [1'), /x\.yaml is not valid YAML: .* at line 1/);
  assert.deepEqual(read(''), { jobs: [], notes: [] });
});

test('a CronJob without a name is omitted', () => {
  for (const name of ['', null, undefined])
    assert.match(read(JSON.stringify(cronJob({ metadata: { name } }))).notes[0]?.text ?? '', /has no name$/);
});

test('octal file modes and flags such as `suspend: yes` mean what they do to kubectl', () => {
  const [manifest] = readManifests(
    '{ defaultMode: 0755, items: { mode: 0400 }, mode: 256, suspend: yes, readOnly: Off, optional: "no", value: yes }',
    'x.yaml',
  );

  assert.deepEqual(manifest?.fields, {
    defaultMode: 0o755,
    items: { mode: 0o400 },
    mode: 256,
    suspend: true,
    readOnly: false,
    optional: 'no',
    value: 'yes',
  });
});

test('a variable name that only Kubernetes allows is kept in a manifest', () => {
  const job = jobOf({ container: { env: [{ name: 'spring.profile', value: 'prod' }] } });

  assert.match(JSON.stringify(job['executor_config']), /manifest.*spring\.profile/);
});

test('a label that has the name of a flag stays text', () => {
  const [manifest] = readManifests('{ hostNetwork: yes, labels: { optional: yes } }', 'x.yaml');

  assert.deepEqual(manifest?.fields, { hostNetwork: true, labels: { optional: 'yes' } });
});

test('an import as a shell job reports dropped variables and pod settings, and only those', () => {
  const notesOf = (container: object): string => JSON.stringify(read(JSON.stringify(cronJob({ container })), 'shell'));

  const notes = notesOf({ envFrom: [{ secretRef: { name: 'db' } }], args: ['$(DB_HOST)'], lifecycle: { preStop: {} } });

  for (const note of [/envFrom: its variables were dropped/, /nothing replaces \$\(DB_HOST\)/, /dropped: lifecycle\b/])
    assert.match(notes, note);
  assert.doesNotMatch(notesOf({ args: ['$(date)'], lifecycle: {} }), /were dropped|nothing replaces/);
});
