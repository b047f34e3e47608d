/** Connects the watches for the cluster's own problems to a server. */

import { clusterStatus } from '../api/cluster/membership-handlers.ts';
import type { ApiContext } from '../api/request.ts';
import type { DiskReader } from '../api/state/disk-reader.ts';
import type { Log } from '../base/telemetry.ts';
import { isConfigured } from '../messages/receiver-outcomes.ts';
import type { NotificationSender } from '../messages/sender.ts';
import { startHeartbeat } from '../monitoring/heartbeat.ts';
import { countToldIncidents } from '../monitoring/incidents/incident-reporter.ts';
import type { BriefReport } from '../monitoring/problems/find-problems.ts';
import { ProblemWatch, type ProblemWatchOptions } from '../monitoring/problems/problem-watch.ts';
import { QuorumWatch, type QuorumWatchOptions } from '../monitoring/problems/quorum-watch.ts';
import { startWatches } from '../monitoring/problems/start-watches.ts';
import type { NodeBackups } from './node-backups.ts';
import { openServerSurvey, type SurveyMember } from './node-survey.ts';

interface NodeProblemsOptions
  extends Pick<ProblemWatchOptions, 'current' | 'archive'>,
    Pick<QuorumWatchOptions, 'self' | 'disk'> {
  readonly context: ApiContext;
  readonly reader: DiskReader;
  readonly sender: NotificationSender;
  readonly member: SurveyMember | undefined;
  readonly backups: NodeBackups | undefined;
  readonly report: () => BriefReport;
  readonly log: Log;
}

export interface NodeProblems {
  /** For the backup schedule; see `ScheduleOptions`. */
  readonly onOutcome: (failure: string | null | undefined) => void;
  readonly onRemoval: (failure: string | null) => void;
  readonly notify: (text: string) => void;
  readonly stop: () => void;
}

export function watchProblems(options: NodeProblemsOptions): NodeProblems {
  const { context, reader, sender, member, self, log, current } = options;
  const { backend, clock, makeRequestId } = context;
  let backupFailure: string | null | undefined = options.backups === undefined ? null : undefined;
  let removalFailure: string | null = null;
  const report = async (problemsOfLeader?: unknown): Promise<BriefReport> => {
    current.replace(problemsOfLeader);
    const archive = options.archive();
    return {
      ...options.report(),
      ...(archive && { archive: { end: archive.end } }),
      quorum: quorum.standing,
      links: member?.presence.links,
      receivers: sender.outcomes.list(),
    };
  };
  const survey = openServerSurvey(member, self.node, report, 'problems');
  const quorum = new QuorumWatch({
    ...{ ...options, clock, survey },
    openIncidents: () => countToldIncidents(reader),
    checks: async () => (await backend.health()).checks,
    members: async () => (await backend.cluster.servers()).known.map(({ node }) => node),
  });
  const problems = new ProblemWatch({
    ...{ backend, reader, clock, makeRequestId, survey, current },
    servers: async () => (await clusterStatus(context)).servers,
    neededAgents: () => backend.attention.neededAgents(),
    hasReceiver: (name) => isConfigured(sender.post, name),
    archive() {
      const status = options.archive();
      return status && { ...status, maintenance: removalFailure ?? status.maintenance };
    },
    backupLoss: () => options.backups?.loss.text,
    backupFailure: () => backupFailure,
    foreignBackups: () => (options.backups === undefined ? null : options.backups.foreign),
  });
  const stopWatches = startWatches({
    ...{ clock, log, watches: [quorum, problems] },
    rules: () => sender.post,
    loadReceivers: async () => context.messages.load(backend.tokens.recordsIndex()),
  });
  const stopHeartbeat = startHeartbeat({
    ...{ sender, clock, log },
    async isWorkingLeader() {
      if (!backend.isLeading()) return false;
      // This fails without a quorum, or if the state does not follow the log.
      await backend.catchUp();
      return (await backend.health()).checks.every(({ isOk }) => isOk);
    },
  });
  return {
    onOutcome(failure) {
      backupFailure = failure;
    },
    onRemoval(failure) {
      removalFailure = failure;
    },
    notify: (text) => void sender.notify(text),
    stop() {
      stopWatches();
      stopHeartbeat();
    },
  };
}
