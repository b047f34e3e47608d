/** Start-up shared by `dev` and `server`: a node that serves clients, and the API context for HTTP and NATS. */

import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { promisify } from 'node:util';
import { gunzip, gzip } from 'node:zlib';
import { systemTurns } from '../actors/system-turns.ts';
import { createDenialLogger, DenialAuditor } from '../api/access/denials.ts';
import { API } from '../api/dispatch.ts';
import {
  type ApiContext,
  CHANGE_STREAMS_MAX,
  type DiscoveredFacts,
  type JoinTerms,
  type SecretKey,
  WAITING_REQUESTS_MAX,
} from '../api/request.ts';
import { UploadOrder } from '../api/runs/upload-order.ts';
import type { ServerBackend } from '../api/server-backend.ts';
import { DiskReader } from '../api/state/disk-reader.ts';
import { DeliveryRecorder } from '../api/webhooks/delivery-recorder.ts';
import type { PromMetrics } from '../base/metrics/prom-metrics.ts';
import { SystemClock } from '../base/system-clock.ts';
import type { Log } from '../base/telemetry.ts';
import { readIdentity } from '../cluster/identity.ts';
import type { NatsEndpoint, NatsSteering } from '../cluster/nats/nats-endpoint.ts';
import { openZones } from '../jobs/schedule/time/system-zones.ts';
import { legacyZoneWarning } from '../jobs/schedule/time/zone-names.ts';
import { unreportedProblems } from '../messages/coverage.ts';
import { recipientsOf } from '../messages/routing.ts';
import { IncidentReporter } from '../monitoring/incidents/incident-reporter.ts';
import { AttentionWatch } from '../monitoring/problems/attention-watch.ts';
import { refreshAttentionMetrics, refreshProblemMetrics } from '../monitoring/telemetry/attention-metrics.ts';
import { sendTraces } from '../monitoring/telemetry/otel-traces.ts';
import { refreshDelayedRuns, refreshQueueMetrics } from '../monitoring/telemetry/queue-metrics.ts';
import { StateMetrics } from '../monitoring/telemetry/state-metrics.ts';
import { consensusThread } from '../node/consensus-thread.ts';
import type { NatsAccess } from '../node/nats-connections.ts';
import { type RunningNode, startNode } from '../node/node.ts';
import type { NodeConfig, Platform } from '../node/platform.ts';
import { ServerSide } from '../node/server-side.ts';
import { readMeta } from '../scheduler/state/core/state.ts';
import { EMPTY_BACKUP } from '../scheduler/state/model/meta-fields.ts';
import { keys } from '../scheduler/state/model/row-keys.ts';
import { summarizeJob } from '../scheduler/state/notifications/subscribers.ts';
import { markFormat2, repairPointer } from '../scheduler/storage/state-names.ts';
import type { Disk } from '../store/disk.ts';
import { watchLog } from '../store/system-log-watch.ts';
import { clusterSettingWarnings, firstSettings } from './cluster-settings.ts';
import type { ConfigReloader } from './config-reload.ts';
import { MainMetrics } from './main-metrics.ts';
import { createAccess } from './node-access.ts';
import { NodeBackups } from './node-backups.ts';
import { createExecutors, type NodeExecutors } from './node-executors.ts';
import { startMessenger } from './node-notifications.ts';
import { keepFactsFresh, mint, type StopProcess } from './node-parts.ts';
import { watchProblems } from './node-problems.ts';
import type { SurveyMember } from './node-survey.ts';
import type { ServedCertificates } from './outlook/credential-expiries.ts';
import { openOutlook } from './outlook/node-outlook.ts';
import { phases } from './phases.ts';
import { openDoctorPort } from './server-survey.ts';
import type { ServerSettings } from './settings/read-settings.ts';

export interface ServingOptions {
  readonly settings: ServerSettings;
  readonly version: string;
  /** A logger without the node name, which `startNode` adds. */
  readonly log: Log;
  readonly metrics: PromMetrics;
  readonly renewal: ConfigReloader;
  readonly onStopProcess: StopProcess;
  /** Default: those that the settings describe. */
  readonly executors?: NodeExecutors;
  readonly disk: Disk;
  readonly directory: string;
  /** Null for a single-node cluster. */
  readonly nats: NatsAccess | null;
  /** Absent for `dev`. */
  readonly member?: SurveyMember;
  /** The certificate from the cluster's CA, if this server has one. */
  readonly issued?: ServedCertificates['cluster'];
  readonly secretKey?: SecretKey | undefined;
  /** Resolves to the NATS on which events are published, or null. */
  readonly findNats: () => Promise<NatsEndpoint | null>;
  /** Absent on a single-node cluster. */
  readonly discovered?: DiscoveredFacts;
  /** Absent for `dev`. */
  readonly joinTerms?: () => JoinTerms;
  /** Absent for `dev`, which has one user. */
  readonly exposedNodes?: () => ReadonlySet<string>;
  /** Updates further metrics before each scrape. */
  readonly refreshMetrics?: () => void;
  readonly config: Omit<NodeConfig, 'isServer'>;
  readonly platform: Pick<Platform, 'connect'> & Partial<Platform>;
}

export interface ServingNode {
  readonly node: RunningNode;
  readonly backend: ServerBackend;
  readonly context: ApiContext;
  /** Once the API is up: starts background tasks and warns about ineffective settings. Returns a stop function. */
  keepFresh(log: Log): () => Promise<void>;
  /** Moves the consensus thread's connections as `steering` says, or else to any other NATS server. */
  moveNats(steering?: NatsSteering): void;
}

export async function startServing(options: ServingOptions): Promise<ServingNode> {
  const {
    settings,
    version,
    log,
    metrics,
    renewal,
    onStopProcess,
    disk,
    directory,
    nats,
    config,
    platform,
    secretKey,
  } = options;
  phases.starting('its data directory');
  await repairPointer(disk, log.with({ node: settings.nodeName }));
  await markFormat2(disk);
  const thread = settings.threads > 1 ? consensusThread({ directory, disk, nats, onStopProcess }) : null;
  renewal.onLogLevel((level) => thread?.setLogLevel(level));
  const zones = openZones();
  const messengerOptions = { ...options, ...config, zones, linkUrl: settings.linkUrl };
  const { sender, receivers, messenger, close: closeMessenger } = startMessenger(messengerOptions);
  const { executors, executorsHere, programs } =
    options.executors ?? createExecutors(settings, version, log, directory);
  const mainMetrics = new MainMetrics(metrics, { version, directory, cluster: settings.cluster, kind: 'server' }, log);
  const mainText = () => mainMetrics.text();
  const started = await startNode(
    { ...config, isServer: true },
    {
      clock: new SystemClock(),
      random: Math.random,
      turns: systemTurns,
      log,
      metrics,
      disk,
      zones,
      executors,
      messenger,
      executorsHere,
      gunzip,
      ...(secretKey === undefined ? {} : { secretBox: secretKey.box }),
      mint,
      phases,
      onStopProcess,
      metricsText: thread === null ? mainText : () => thread.metricsText(mainText),
      ...(thread === null ? {} : { placeConsensus: thread.place }),
      ...platform,
    },
    { ServerSide, ...(thread === null ? await import('../node/consensus-inline.ts') : {}) },
  );
  const node: RunningNode = {
    ...started,
    async stop() {
      await started.stop();
      phases.stopping('its notifications to be sent');
      await closeMessenger();
    },
  };
  const rows = leaderRows(node);
  const { jobMetrics: jobsMax, queueMetrics: queuesMax, dkronMetrics: hasDkronNames } = settings;
  const backend = node.backend as ServerBackend;
  receivers.start(backend);
  const scraping = { ...rows, clock: node.system.clock, metrics };
  const stateMetrics = new StateMetrics({ ...scraping, jobsMax, hasDkronNames });
  const backups =
    settings.backupDir === ''
      ? undefined
      : new NodeBackups({
          ...{ ...scraping, settings, backend, log: log.with({ node: settings.nodeName }) },
          uuid: node.self.clusterUuid,
          formerUuids: (await readIdentity(disk))?.formerUuids ?? [],
        });
  const archiver =
    backups !== undefined && settings.backupContinuous
      ? (await import('./node-archive.ts')).createArchiver({
          ...scraping,
          settings,
          node,
          backups,
          log: log.with({ node: settings.nodeName }),
        })
      : undefined;
  const access = createAccess(options, backend, node.system.clock);
  const certificates = { http: renewal.certificate, cluster: options.issued ?? null };
  const outlook = openOutlook({
    ...options,
    node,
    certificates,
    tokens: access.tokens,
    log: log.with({ node: settings.nodeName }),
  });
  mainMetrics.begin(node, [
    outlook.report,
    () => stateMetrics.refresh(),
    async () => refreshProblemMetrics(scraping, backend.clusterProblems.list()),
    async () => {
      const urgent = await refreshAttentionMetrics({ ...scraping, attention: backend.attention, queuesMax });
      await refreshQueueMetrics({ ...scraping, backend, queuesMax, urgent });
    },
    () => refreshDelayedRuns(backend, metrics),
    () => Promise.resolve(options.refreshMetrics?.()),
  ]);
  const logRefusal = createDenialLogger({ clock: node.system.clock, log, metrics });
  const refusals = new DenialAuditor({ backend, clock: node.system.clock, makeRequestId: randomUUID });
  const hadJobs = (): boolean => (rows.reader.get(keys.meta)?.namesIndex ?? 0) > 0;
  const context: ApiContext = {
    operations: API,
    clusterUuid: node.self.clusterUuid,
    version,
    backend,
    clock: node.system.clock,
    zones,
    executors: [...executors.keys(), 'worker'],
    programs,
    log,
    metrics,
    workers: node.work.workers,
    messages: {
      test: (job, only) => sender.test(job && { ...summarizeJob(job), nextMs: job.nextMs }, only),
      load: (recordsIndex) => receivers.load(recordsIndex),
      isInSettings: (name) => renewal.post.receivers.has(name),
      receivers: () => [...sender.post.receivers.keys()],
      recipients: (job, happening) => recipientsOf(sender.post, { happening, job: summarizeJob({ job, zone: '' }) }),
      hasMail: () => sender.post.mail !== null,
      hasMailSettings: () => renewal.post.mail !== null,
      unreported: (labels) => unreportedProblems(sender.post, labels),
    },
    doctor: openDoctorPort({
      settings,
      directory,
      log,
      member: options.member,
      outlook: outlook.report,
      backups,
      damage: node.damage,
      nodeId: node.self.node,
      requiresToken: renewal.apiToken !== null,
      notifications: () => sender.post,
      loadReceivers: () => receivers.load(),
    }),
    access,
    clusterProblems: () => backend.clusterProblems.list(),
    diskUsage: outlook.diskUsage,
    ...(backups && { backupStatus: backups.status }),
    ...(backups && archiver && { archiveLocation: backups.store.place }),
    ...(backups && settings.awaitRestore && { restoreGate: backups.createRestoreGate() }),
    // A read through the backend waits until the reader has the applied entries.
    hadJobs: async () => hadJobs() || backend.jobs.get('').then(hadJobs, hadJobs),
    wasRestored: () => (rows.reader.get(keys.meta)?.restored?.backup ?? EMPTY_BACKUP) !== EMPTY_BACKUP,
    refused: (refusal) => {
      logRefusal(refusal);
      refusals.add(refusal);
    },
    deliveries: new DeliveryRecorder({ backend, clock: node.system.clock, makeRequestId: randomUUID }),
    ...(secretKey === undefined ? {} : { secrets: secretKey }),
    ...(options.discovered === undefined ? {} : { discovered: options.discovered }),
    ...(options.joinTerms === undefined ? {} : { joinTerms: options.joinTerms }),
    firstSettings: firstSettings(settings),
    leave: () => void process.kill(process.pid, 'SIGTERM'),
    makeRequestId: randomUUID,
    compression: { gzip: promisify(gzip), order: new UploadOrder() },
    waiting: { count: 0, countMax: WAITING_REQUESTS_MAX },
    listening: { count: 0, countMax: CHANGE_STREAMS_MAX },
  };
  return {
    node,
    backend,
    context,
    moveNats: (steering) => thread?.moveNats(steering),
    keepFresh(nodeLog) {
      const meta = node.consensus === null ? null : readMeta(node.consensus.reader());
      // Until the cluster's first log entry is applied, there are no stored settings to compare with.
      const stored = meta === null || meta.cluster === '' ? settings : meta.settings;
      nodeLog.info(`zone data ${zones.version}, of ${zones.source}`);
      for (const line of clusterSettingWarnings(settings, stored, process.env['TZ'])) nodeLog.warn(line);
      const zoneWarning = legacyZoneWarning(zones, stored.defaultZone);
      if (zoneWarning !== undefined) nodeLog.warn(`default zone of the cluster: ${zoneWarning}`);
      backend.readAhead();
      const watched = { ...context, backend, reader: rows.reader };
      const endIncidents = new IncidentReporter({
        ...watched,
        async rules() {
          await context.messages.load(backend.tokens.recordsIndex());
          return sender.post;
        },
      }).start();
      const endAttention = new AttentionWatch(watched).start();
      const endOutlook = outlook.watch();
      const endLogWatch = watchLog(directory, node.system.clock, (error) => onStopProcess(error, 'disk'));
      const endFacts = keepFactsFresh(backend, onStopProcess);
      const endPushing = mainMetrics.push(settings, () => backend.metrics(), nodeLog);
      const endTracing = config.isTraced
        ? sendTraces({
            ...{ ...rows, metrics, version, log: nodeLog },
            endpoint: settings.otelEndpoint,
            cluster: settings.cluster,
            environment: process.env,
          })
        : null;
      const { reader } = rows;
      const problems = watchProblems({
        ...{ context, reader, sender, disk, member: options.member, log: nodeLog },
        self: { node: node.self.node, name: settings.nodeName },
        current: backend.clusterProblems,
        backups,
        archive: () => archiver?.status ?? null,
        report: () => ({ ...outlook.latest(), damage: node.damage() }),
      });
      const endBackups = backups?.start(problems);
      archiver?.start();
      return async () => {
        endIncidents();
        endAttention();
        problems.stop();
        endOutlook();
        endBackups?.();
        await Promise.all([endLogWatch(), endPushing(), endTracing?.(), archiver?.stop()]);
        await endFacts();
      };
    },
  };
}

/** State access for the metrics and traces that only the leader exports. */
function leaderRows({ consensus, progress }: RunningNode) {
  assert(consensus !== null, 'a node that serves clients must have the replicated state');
  const isLeader = () => progress()?.role === 'leader' && progress()?.isReady === true;
  return { reader: new DiskReader(consensus.reader), isLeader };
}
