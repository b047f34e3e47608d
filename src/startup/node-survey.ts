/** A node's part in `carillon doctor`: it answers the surveys of servers with a report about itself. */
import { readFileSync } from 'node:fs';
import type { NodeReport, Protection } from '../api/doctor/node-report.ts';
import { isLoopbackHost } from '../api/transports/http-guard.ts';
import { sha256Hex } from '../base/hash.ts';
import { parseNatsUrl } from '../base/net/nats-url.ts';
import { SystemClock } from '../base/system-clock.ts';
import { openSurvey, type Survey, type SurveyTopic } from '../cluster/nats/nats-survey.ts';
import { authenticationOf } from '../node/nats-connections.ts';
import type { Member } from './cluster-member.ts';
import { mint } from './node-parts.ts';
import type { NodeSettings } from './settings/table.ts';

export type SurveyMember = Pick<Member, 'identity' | 'connection' | 'natsAccess' | 'presence'>;

/** Answers surveys until the node disconnects, and returns a function that starts one. */
export function joinSurveys(
  { identity, connection, natsAccess }: SurveyMember,
  isServer: boolean,
  report: (attachment?: unknown) => Promise<object>,
  topic?: SurveyTopic,
): Survey {
  const { nodeId, boot, nodeName: name, clusterName } = identity;
  const speaker = { nodeId, boot, name, isServer, ...authenticationOf(natsAccess) };
  const { hearsAgents = false } = natsAccess;
  const clock = new SystemClock({ unref: true });
  return openSurvey({ connection, clusterName, speaker, hearsAgents, clock, mint, report, topic });
}

/** Like `joinSurveys`, but the result includes this server's own report. `dev` has no `member`. */
export function openServerSurvey(
  member: SurveyMember | undefined,
  nodeId: string,
  report: (attachment?: unknown) => Promise<object>,
  topic?: SurveyTopic,
): Survey {
  const surveyOthers = member === undefined ? undefined : joinSurveys(member, true, report, topic);
  return async (nodes, attachment) => {
    const [others = [], own] = await Promise.all([
      surveyOthers?.(
        nodes.filter((node) => node !== nodeId),
        attachment,
      ),
      report(),
    ]);
    return new Map([...others, [nodeId, { report: own, aheadMs: 0, errorMs: 0 }]]);
  };
}

/** The part of the report that servers and agents have in common. */
export function basicReport(settings: NodeSettings): NodeReport {
  const { http, httpTlsCert, natsUrl, natsPeers, natsTlsCa, natsTlsCert } = settings;
  const external = parseNatsUrl(natsUrl);
  const natsHosts = (external?.servers ?? natsPeers).map((address) => address.slice(0, address.lastIndexOf(':')));
  const hasNatsTls = external?.tls !== undefined || Boolean(natsTlsCa) || Boolean(natsTlsCert);
  const { encryption, clusterKeyFile } = settings;
  const isRequired = encryption === 'required';
  return {
    machine: machineId(),
    http: protectionOf(http === null ? [] : [http.host], httpTlsCert !== '' || isRequired),
    nats: protectionOf(natsHosts, hasNatsTls || isRequired),
    natsUrls: external?.servers.length ?? 0,
    ...(natsPeers.length > 0 && clusterKeyFile !== '' && !hasNatsTls ? { encryption } : {}),
    sharesUser: settings.jobUser === '' && settings.slots !== 0,
  };
}

function protectionOf(hosts: readonly string[], hasTls: boolean): Protection {
  if (hasTls) return 'tls';
  return hosts.every(isLoopbackHost) ? 'local' : 'plain';
}

/** The kernel's boot ID is the same in all its containers, unlike the host name and `/etc/machine-id`. */
function machineId(): string | null {
  try {
    return sha256Hex(readFileSync('/proc/sys/kernel/random/boot_id', 'utf8')).slice(0, 16);
  } catch {
    return null;
  }
}
