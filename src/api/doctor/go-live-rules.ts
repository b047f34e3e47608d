/** The rules for the items of the go-live checklist that a server can verify. */

import { BACKUP_LATE_MS_MAX } from '../../backup/schedule.ts';
import { pluralize } from '../../base/text/pluralize.ts';
import { formatDuration } from '../../jobs/schedule/time/duration.ts';
import { describeTimeAhead, TIME_AHEAD_REMEDY } from '../../scheduler/leader/time-ahead.ts';
import { damageFindings } from './damage-rule.ts';
import {
  type Facts,
  type Reply,
  reportingNodes,
  serverReports,
  silentNodes,
  silentServers,
  unreadJobs,
} from './facts.ts';
import { about, failed, namesOf, type Result, unknown, unlessAny, warning } from './findings.ts';
import { levelProblems } from './level-rule.ts';
import { checkExpiry, checkSpace } from './outlook-rules.ts';
import { checkProblems } from './problems-rule.ts';

export const GO_LIVE_RULES = {
  clocks: checkClocks,
  disks: checkDisks,
  backups: checkBackups,
  notifications: checkNotifications,
  versions: checkVersions,
  tokens: checkTokens,
  encryption: checkEncryption,
  isolation: checkIsolation,
  timeouts: checkTimeouts,
  space: checkSpace,
  expiry: checkExpiry,
  schedules: checkSchedules,
  problems: checkProblems,
};

/** NTP keeps clocks far closer than this. */
const SKEW_MS_MAX = 1_000;
/** The threshold of the alert `CarillonDiskSlow`. */
const SYNC_MS_MAX = 50;
const ARCHIVE_PROBLEMS: readonly string[] = ['archive-lag', 'unshared-archive', 'archive-ahead', 'damaged-archive'];

/** Compares with the median server, so that a wrong clock on the responding server is blamed on that server. */
function checkClocks(facts: Facts): readonly Result[] {
  const nodes = reportingNodes(facts);
  const clocks = nodes.flatMap(({ name, isServer, reply }) =>
    reply === undefined ? [] : [{ name, isServer, ...reply }],
  );
  const servers = clocks.filter(({ isServer }) => isServer);
  const median = medianClock(servers);
  const skews = clocks.flatMap((clock) => {
    if (median === undefined || clock === median) return [];
    const aheadMs = clock.aheadMs - median.aheadMs;
    return [{ name: clock.name, aheadMs, skewMs: Math.abs(aheadMs), errorMs: clock.errorMs + median.errorMs }];
  });
  const wrong = skews.filter(({ skewMs, errorMs }) => skewMs - errorMs > SKEW_MS_MAX);
  const unsure = skews.filter((skew) => skew.skewMs + skew.errorMs > SKEW_MS_MAX && !wrong.includes(skew));
  const described = wrong.map(({ name, aheadMs, skewMs }) => ({
    name: `${name} (${(skewMs / 1_000).toFixed(1)} s ${aheadMs > 0 ? 'ahead' : 'behind'})`,
  }));
  const ntp = 'Enable NTP on these machines, for example with timedatectl set-ntp true.';
  const problems = [
    ...(facts.loggedAheadMs === undefined ? [] : checkTimeAhead(facts.loggedAheadMs, servers)),
    ...about(described, (names) => failed(`clocks differ from that of ${median?.name}: ${names}`, ntp)),
    ...about(unsure, (names) => unknown(`${names} replied too slowly to compare clocks`, 'Run carillon doctor again.')),
    ...silentNodes(nodes),
  ];
  return unlessAny(problems, `all clocks are within ${SKEW_MS_MAX / 1_000} s of the servers' time`);
}

export function checkTimeAhead(loggedAheadMs: number, servers: readonly Pick<Reply, 'aheadMs'>[]): readonly Result[] {
  const timeAhead = describeTimeAhead(loggedAheadMs - (medianClock(servers)?.aheadMs ?? 0));
  return timeAhead === undefined ? [] : [failed(`${timeAhead}, so nothing becomes due`, `${TIME_AHEAD_REMEDY}.`)];
}

function medianClock<Server extends Pick<Reply, 'aheadMs'>>(servers: readonly Server[]): Server | undefined {
  return servers.toSorted((left, right) => left.aheadMs - right.aheadMs)[Math.floor(servers.length / 2)];
}

function checkDisks(facts: Facts): readonly Result[] {
  const servers = serverReports(facts);
  const slow = servers.flatMap(({ name, syncMs }) =>
    syncMs !== null && syncMs > SYNC_MS_MAX ? [{ name: `${name} (${Math.round(syncMs)} ms)` }] : [],
  );
  const move = 'Put data-dir on a local SSD that other programs do not saturate.';
  const problems = [
    ...damageFindings(facts),
    ...about(slow, (names) => failed(`a synced write takes more than ${SYNC_MS_MAX} ms on ${names}`, move)),
    ...about(
      servers.filter(({ syncMs }) => syncMs === null),
      (names) =>
        failed(`a test write to the data directory failed on ${names}`, 'The log of that server has the error.'),
    ),
    ...silentServers(facts),
  ];
  const slowestMs = Math.max(...servers.map(({ syncMs }) => syncMs ?? 0));
  return unlessAny(problems, `a synced write takes ${slowestMs.toFixed(1)} ms on the slowest server`);
}

function checkBackups(facts: Facts): readonly Result[] {
  const servers = serverReports(facts);
  const scheduled = servers.flatMap(({ name, backups }) => (backups === null ? [] : [{ name, ...backups }]));
  const where = (...ages: readonly unknown[]) => scheduled.filter(({ ageMs }) => ages.includes(ageMs));
  const recent = scheduled.filter(
    ({ ageMs, everyMs }) => typeof ageMs === 'number' && ageMs <= everyMs + BACKUP_LATE_MS_MAX,
  );
  const others = scheduled.filter((server) => !recent.includes(server) && server.ageMs !== 'timeout');
  const unreadable = others.filter(({ ageMs, readError }) => ageMs === 'unreadable' || readError !== undefined);
  const lacking = others.filter((server) => !unreadable.includes(server));
  const leader = scheduled.find(({ failure }) => failure !== undefined);
  const readError = unreadable[0]?.readError;
  const retry = 'Fix the cause. The leader tries again every five minutes.';
  const share = 'Set backup-dir on all servers to the same S3 location, or to a directory that they all mount.';
  const describeLack = (names: string): Result => {
    if (recent.length > 0)
      return failed(`the newest backup is not visible on ${names}, so backup-dir is not shared`, share);
    if (!facts.hasJobs)
      return unknown(
        'no backup is taken until the cluster has had a job',
        'Create a job, and run carillon doctor again.',
      );
    const lack = `there is no recent backup in the backup-dir of ${names}`;
    if (leader?.failure) return failed(`${lack}: ${leader.failure}`, retry);
    if (leader?.ageMs === 'none')
      return unknown('the leader has yet to finish a backup', 'Run carillon doctor again in a minute.');
    return failed(
      lack,
      'A backup may still be running. Check that the leader can write to backup-dir, and run carillon doctor again.',
    );
  };
  const reported = scheduled.flatMap(({ foreign }) => foreign ?? []);
  const foreign = reported.find(({ isProblem }) => isProblem) ?? reported[0];
  const [refusal, ...ways] = facts.cluster.write_refusal?.split('\n') ?? [];
  const problems = [
    ...(refusal === undefined ? [] : [failed(refusal, ways.join('; ') || 'Wait for the restore to finish.')]),
    ...about(
      servers.filter(({ backups }) => backups === null),
      (names) => failed(`no backups are scheduled on ${names}`, share),
    ),
    ...(new Set(scheduled.map(({ location }) => location)).size > 1
      ? [failed('backup-dir differs between the servers', share)]
      : []),
    ...about(unreadable, (names) =>
      readError === undefined
        ? failed(`backup-dir cannot be read on ${names}`, 'The log of that server has the error.')
        : failed(
            `backup-dir cannot be read on ${names}: ${readError}`,
            "Fix that error. The servers' user must be able to read and write backup-dir and its files.",
          ),
    ),
    ...about(where('timeout'), (names) =>
      unknown(
        `backup-dir did not respond in time on ${names}`,
        'Check that it is reachable, and run carillon doctor again.',
      ),
    ),
    // The advice to create a job would prevent a restore.
    ...(refusal !== undefined || (foreign?.isProblem === true && !facts.hasJobs) ? [] : about(lacking, describeLack)),
    // The recent file may be the one that failed verification.
    ...(leader?.failure && recent.includes(leader) ? [warning(leader.failure, retry)] : []),
    ...(foreign === undefined ? [] : [(foreign.isProblem ? failed : warning)(foreign.text, foreign.advice)]),
    ...(facts.cluster.problems ?? []).flatMap(({ kind, text, advice }) =>
      ARCHIVE_PROBLEMS.includes(kind) ? failed(text, advice) : [],
    ),
    ...silentServers(facts),
  ];
  const ageMs = Math.max(0, ...recent.map((server) => Number(server.ageMs)));
  return unlessAny(
    problems,
    `every server sees a backup that is at most ${formatDuration(Math.ceil((ageMs + 1) / 60_000) * 60_000)} old`,
  );
}

function checkNotifications(facts: Facts): readonly Result[] {
  const servers = serverReports(facts);
  const jobsWith = (wanted: string) => facts.jobs.filter(({ onFailure }) => onFailure === wanted);
  const without = servers.filter(({ notifications }) => notifications === null);
  const configure =
    'Set mail-host or notifications-file, the same on all servers. Then run carillon notification test.';
  if (without.length > 0)
    return about(without, (names) =>
      failed(
        `no notification channel is configured on ${names}`,
        'Run carillon notification add ops --slack URL (or --webhook, --email), or give all servers the same notifications-file.',
      ),
    );
  const problems = [
    ...(new Set(servers.map(({ notifications }) => notifications)).size > 1
      ? [failed('the notification settings differ between the servers, and a failover would change them', configure)]
      : []),
    ...about(jobsWith('nobody'), (names) =>
      failed(
        `nobody is notified of a failure of: ${names}`,
        'Set owner_email or notify on these jobs, or add a receiver for all jobs with carillon notification add.',
      ),
    ),
    ...about(jobsWith('unknown-channel'), (names) =>
      failed(
        `notify refers to a channel that is not configured in: ${names}`,
        'Correct notify, or add the channel with carillon notification add.',
      ),
    ),
    ...facts.receiverProblems.map(({ name, problem }) =>
      failed(`receiver ${name}: ${problem}`, `Afterwards, run carillon notification test ${name}.`),
    ),
    ...(facts.undelivered > 0
      ? [
          failed(
            `${pluralize(facts.undelivered, 'notification')} could not be delivered in the last week`,
            'carillon notification list shows the errors. Fix them, then run carillon notification dismiss.',
          ),
        ]
      : []),
    ...unreportedProblems(facts),
    ...silentServers(facts),
    ...unreadJobs(facts),
  ];
  return [
    ...unlessAny(problems, 'all servers have the same channels, and every job has a recipient or its own notify'),
    ...notificationHints(facts),
  ];
}

function notificationHints(facts: Facts): readonly Result[] {
  const addHeartbeat =
    'Create a check at a heartbeat monitor, and run carillon notification add alive --heartbeat URL.';
  return [
    ...(facts.switchableReceivers ?? []).map(({ name, on }) =>
      warning(
        `receiver ${name} gets separate notifications for each failing job`,
        `For one per incident, run carillon notification update ${name} --on ${on}.`,
      ),
    ),
    ...(facts.lacksHeartbeat
      ? [warning('there is no heartbeat URL, which would reveal an outage of all servers', addHeartbeat)]
      : []),
    ...about(
      serverReports(facts).filter(({ hasLoopbackLinks }) => hasLoopbackLinks),
      (names) =>
        warning(
          `links in notifications from ${names} lead to a loopback address`,
          'Set public-url to the address at which people open the web UI.',
        ),
    ),
  ];
}

function unreportedProblems(facts: Facts): readonly Result[] {
  const jobs = facts.jobs.filter(({ unreported }) => unreported?.length);
  const problems = [...new Set(jobs.flatMap(({ unreported = [] }) => unreported))].join(', ');
  const advice = 'Run carillon notification update NAME --on all-problems, or add all-problems to the on of a rule.';
  return [
    ...about(jobs, (names) => warning(`for ${names}, nobody is notified of: ${problems}`, advice)),
    ...(facts.hasUnreportedClusterProblems ? [warning('nobody is notified of cluster problems', advice)] : []),
  ];
}

function checkVersions(facts: Facts): readonly Result[] {
  const nodes = reportingNodes(facts).filter(({ version }) => version !== '');
  const versions = [...new Set(nodes.map(({ version }) => version))].sort();
  const finish = 'Finish the rolling upgrade: servers first, then agents.';
  if (versions.length > 1) {
    const lists = versions.map(
      (version) => `${version} on ${namesOf(nodes.filter((node) => node.version === version))}`,
    );
    return [failed(`the nodes run different versions: ${lists.join('; ')}`, finish)];
  }
  const problems = [
    ...levelProblems(facts),
    ...silentNodes(reportingNodes(facts).filter(({ version }) => version === '')),
  ];
  return unlessAny(problems, `all nodes run ${versions.join()}`);
}

function checkTokens(facts: Facts): readonly Result[] {
  const { tokens } = facts;
  const open = serverReports(facts).filter(({ requiresToken }) => !requiresToken);
  const create = 'Give each person and application its own, with carillon token create NAME --role ROLE.';
  const problems = [
    ...about(open, (names) =>
      failed(`the API requires no token on ${names}`, 'Set api-token-file, and remove insecure-no-auth.'),
    ),
    ...(tokens === null
      ? [unknown('only the role admin may list tokens', 'Run carillon doctor with an admin token.')]
      : []),
    ...(tokens === 0 && facts.hasSso !== true && open.length === 0
      ? [failed('everyone shares the admin token', create)]
      : []),
    ...silentServers(facts),
  ];
  return unlessAny(problems, `the API requires a token, and the cluster has ${pluralize(tokens ?? 0, 'named token')}`);
}

function checkEncryption(facts: Facts): readonly Result[] {
  const servers = serverReports(facts);
  const unless = 'If the network is private, use --skip encryption.';
  const plain = servers.filter(({ http, nats }) => http === 'plain' || nats === 'plain');
  const others = plain.filter(({ encryption }) => encryption !== 'off' && encryption !== 'optional');
  const isRequired = servers.length > 0 && servers.every(({ encryption }) => encryption === 'required');
  // Agents serve only probes and metrics, and use TLS whenever their NATS server requires it.
  const lenientAgents = reportingNodes(facts).filter(
    ({ isServer, reply }) => isRequired && !isServer && reply?.report.nats === 'plain' && reply.report.encryption,
  );
  const problems = [
    ...about(
      plain.filter(({ encryption }) => encryption === 'off'),
      (names) =>
        failed(
          `encryption is off on ${names}`,
          `Restart all nodes one by one with --encryption optional, then with --encryption required. ${unless}`,
        ),
    ),
    ...about(
      plain.filter(({ encryption }) => encryption === 'optional'),
      (names) =>
        failed(
          `plain text is still accepted on ${names}`,
          'Once no server has encryption off and all clients use TLS, restart all nodes one by one with --encryption required.',
        ),
    ),
    ...about(lenientAgents, (names) =>
      failed(`a false server could obtain the NATS password of ${names}`, 'Set --encryption required on agents too.'),
    ),
    ...about(
      others.filter(({ http }) => http === 'plain'),
      (names) => failed(`the API uses plain HTTP on ${names}`, `Set http-tls-cert and http-tls-key. ${unless}`),
    ),
    ...about(
      others.filter(({ nats }) => nats === 'plain'),
      (names) =>
        failed(
          `NATS is used without requiring TLS on ${names}`,
          `Use tls:// in nats-url, or --encryption required with the built-in NATS. ${unless}`,
        ),
    ),
    ...silentServers(facts),
  ];
  return unlessAny(problems, 'the API and NATS use TLS, or only loopback addresses');
}

function checkIsolation(facts: Facts): readonly Result[] {
  const nodes = reportingNodes(facts);
  const shared = about(
    nodes.filter(({ reply }) => reply?.report.sharesUser === true),
    (names) =>
      failed(
        `jobs or their output processors can access the node's keys and data on ${names}`,
        "Set job-user, also on servers without slots; docs/job-isolation.md has the steps. If everyone who can create jobs is trusted, set it to the node's own user.",
      ),
  );
  return unlessAny([...shared, ...silentNodes(nodes)], 'every node that runs jobs or output processors has a job-user');
}

function checkTimeouts(facts: Facts): readonly Result[] {
  const unlimited = about(
    facts.jobs.filter(({ hasTimeLimit }) => !hasTimeLimit),
    (names) =>
      failed(`no time limit is set for: ${names}`, 'Set timeout on these jobs, so that a hung run frees its slot.'),
  );
  return unlessAny([...unlimited, ...unreadJobs(facts)], 'every enabled job has a time limit');
}

/** Never worse than a warning, since such schedules may be intended. */
function checkSchedules({ jobs, unreadJobs: unread }: Facts): readonly Result[] {
  const advice =
    'Any runner token can add them. Review them with carillon queue schedules NAME, and remove unwanted ones with carillon queue unschedule.';
  const attached = about(
    jobs.filter(({ isQueue, hasQueueSchedules }) => hasQueueSchedules && !isQueue),
    (names) => warning(`queue schedules start runs of jobs that are not queues: ${names}`, advice),
  );
  return unlessAny(
    attached,
    `only queues have queue schedules${unread > 0 ? `; ${unread} jobs were not checked` : ''}`,
  );
}
