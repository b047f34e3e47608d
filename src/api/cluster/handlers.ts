/** Handlers for nodes, the leader, health, shared limits and cluster settings. */

import { CodedError } from '../../base/errors.ts';
import { levelOf } from '../../base/features.ts';
import { OLD_DEFAULTS, OLD_DEFAULTS_REMEDY, PUBLIC_DEFAULTS } from '../../jobs/fields/defaults-field.ts';
import type { LimitChange, SharedLimit } from '../../jobs/placement/concurrency-limit.ts';
import { writeRate } from '../../jobs/placement/rate-limit.ts';
import { formatDuration } from '../../jobs/schedule/time/duration.ts';
import { ZONE_SYNTAX, zoneError } from '../../jobs/schedule/time/zone-names.ts';
import {
  type ClusterSettings,
  DEFAULT_KEEP_AUDIT_MS,
  hasDefaultTargets,
} from '../../scheduler/state/model/settings.ts';
import { checkText, restoreChecks, warningsOf } from '../health-checks.ts';
import type { JsonOut } from '../json.ts';
import { OPERATIONS } from '../operation-table.ts';
import { problem } from '../problem.ts';
import { invalidField, readFields, readLimitChange } from '../query.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, indexHeader, pageHeaders } from '../request.ts';
import { tailOf } from '../runs/read-output.ts';
import { expectResult, submit } from '../submit.ts';
import { writeAttempt, writeLeader, writeMember } from '../view-json.ts';
import { withCurrentAddress, writeLinks } from './links.ts';
import { whyNoLeader } from './state-checks.ts';

const FIELDS = OPERATIONS['settings-set'].query;

export const CLUSTER_HANDLERS = {
  members: listMembers,
  leader: getLeader,
  isleader: getIsLeader,
  health: getHealth,
  'node-drain': (context: ApiContext, request: ApiRequest) => setDrained(context, request, 'drain-node'),
  'node-undrain': (context: ApiContext, request: ApiRequest) => setDrained(context, request, 'undrain-node'),
  limits: listLimits,
  'limit-set': (context: ApiContext, request: ApiRequest) => setLimit(context, request, readLimitChange(request.query)),
  'limit-delete': (context: ApiContext, request: ApiRequest) => setLimit(context, request, { units: null }),
  settings: getSettings,
  'settings-set': setSettings,
};

async function getSettings(context: ApiContext, _request: ApiRequest): Promise<ApiResponse> {
  return settingsResponse(context, await context.backend.cluster.settings());
}

async function setSettings(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const given = readFields(FIELDS, request.query);
  const {
    default_zone: defaultZone,
    default_targets: defaultTargets,
    keep_fires: keepFiresMs,
    keep_audit: keepAuditMs,
    defaults,
  } = given;
  const zoneProblem = defaultZone === undefined ? undefined : zoneError(context.zones, defaultZone);
  if (zoneProblem !== undefined) throw invalidField('default_zone', defaultZone, ZONE_SYNTAX, zoneProblem);
  if (defaults === OLD_DEFAULTS)
    throw invalidField('defaults', defaults, 'none', `is no longer supported: ${OLD_DEFAULTS_REMEDY}`);
  const settings = {
    ...(defaultZone === undefined ? {} : { defaultZone }),
    ...(defaultTargets === undefined ? {} : { defaultTargets }),
    ...(keepFiresMs === undefined ? {} : { keepFiresMs }),
    ...(keepAuditMs === undefined ? {} : { keepAuditMs }),
    ...(defaults === undefined ? {} : { defaults }),
    ...(defaultTargets === 'all' && { isAllExplicit: true as const }),
  };
  if (Object.keys(settings).length === 0)
    throw invalidField('settings', null, `one or more of ${Object.keys(FIELDS).join(', ')}`, 'are missing');
  const body = JSON.stringify({ ...settings, isAllExplicit: undefined });
  const result = await submit(context, request, { type: 'set-settings', settings }, { body });
  const response = settingsResponse(context, expectResult(result, 'settings').settings);
  // The next request to this server must see the change. If this read fails, the periodic refresh makes up for it.
  await context.backend.cluster.settings().catch(() => {});
  return response;
}

function settingsResponse({ backend }: ApiContext, settings: ClusterSettings): ApiResponse {
  const { defaultZone, defaultTargets, keepFiresMs, keepAuditMs = DEFAULT_KEEP_AUDIT_MS } = settings;
  const { cluster, level } = backend.cluster.facts();
  const defaults = level >= levelOf('corrected-defaults') ? PUBLIC_DEFAULTS : (settings.defaults ?? OLD_DEFAULTS);
  const body: JsonOut = {
    cluster,
    default_zone: defaultZone,
    default_targets: defaults === OLD_DEFAULTS || hasDefaultTargets(settings) ? defaultTargets : 1,
    keep_fires: formatDuration(keepFiresMs),
    keep_audit: formatDuration(keepAuditMs),
    ...(defaultTargets === 'all' && settings.isAllExplicit && { default_targets_explicit: true }),
    defaults,
  };
  return { status: 200, headers: {}, body };
}

async function listMembers(context: ApiContext, _request: ApiRequest): Promise<ApiResponse> {
  const page = await context.backend.cluster.members();
  const body = page.items.map((view) => writeMember(withCurrentAddress(context, view)));
  return { status: 200, headers: pageHeaders(page), body };
}

async function getLeader(context: ApiContext, _request: ApiRequest): Promise<ApiResponse> {
  const page = await context.backend.cluster.members();
  const leader = page.items.find((view) => view.isLeader);
  if (leader === undefined) {
    const { checks } = await context.backend.health();
    return problem('no-leader', whyNoLeader(checks) ?? 'there is no leader: an election takes about a second');
  }
  return { status: 200, headers: indexHeader(page.index), body: writeLeader(withCurrentAddress(context, leader)) };
}

async function getIsLeader(context: ApiContext, _request: ApiRequest): Promise<ApiResponse> {
  const { isLeader } = await context.backend.health();
  const body = isLeader ? 'I am a leader' : 'I am a follower';
  return { status: isLeader ? 200 : 404, headers: {}, body };
}

async function getHealth(context: ApiContext, _request: ApiRequest): Promise<ApiResponse> {
  const health = await context.backend.health();
  const issues = health.checks.filter((check) => !check.isOk).map(checkText);
  const warnings = warningsOf([...health.checks, ...(await restoreChecks(context.restoreGate))]);
  const isHealthy = issues.length === 0;
  const body = {
    status: isHealthy ? 'healthy' : 'unhealthy',
    ...(isHealthy ? {} : { issues }),
    ...(warnings.length === 0 ? {} : { warnings }),
    leader: health.isLeader,
    leader_name: health.leader?.name ?? null,
    term: health.term,
    applied_index: health.appliedIndex,
    commit_index: health.commitIndex,
    zone_data: context.zones.version,
    ...writeLinks(context),
  };
  return { status: isHealthy ? 200 : 503, headers: {}, body };
}

/** Returns the member with its running attempts. */
async function setDrained(
  context: ApiContext,
  request: ApiRequest,
  type: 'drain-node' | 'undrain-node',
): Promise<ApiResponse> {
  const { backend } = context;
  if (request.name === '') throw new CodedError('invalid', 'name is missing: specify a node, as listed by members');
  const { node, name } = expectResult(await submit(context, request, { type, name: request.name }), 'node');
  const [members, busy] = await Promise.all([backend.cluster.members(), backend.executions.active()]);
  const member = members.items.find((view) => view.node === node);
  if (member === undefined) throw new CodedError('not-found', `node '${name}' was removed concurrently`);
  const running = busy.items.filter((view) => view.node === node);
  const body = { ...writeMember(member), running: running.map((view) => writeAttempt(view, tailOf(view))) };
  return { status: 200, headers: {}, body };
}

async function listLimits({ backend }: ApiContext, _request: ApiRequest): Promise<ApiResponse> {
  const { limits, index } = await backend.cluster.limits();
  return limitsResponse(limits, indexHeader(index));
}

async function setLimit(
  context: ApiContext,
  request: ApiRequest,
  change: Omit<LimitChange, 'name'>,
): Promise<ApiResponse> {
  const { units, rate } = change;
  const intent = { type: 'set-limit', name: request.name, ...change } as const;
  // This text is hashed to recognise retries. Without a rate, it must match the hashes of stored responses.
  const body = JSON.stringify(rate === undefined ? units : [units, rate]);
  const { limits } = expectResult(await submit(context, request, intent, { body }), 'limits');
  return limitsResponse(limits);
}

function writeLimit({ name, units, used, rate }: SharedLimit) {
  return { name, units, used, ...(rate === undefined ? {} : { rate: writeRate(rate) }) };
}

function limitsResponse(limits: readonly SharedLimit[], headers: ApiResponse['headers'] = {}): ApiResponse {
  const sorted = limits.toSorted((left, right) => (left.name < right.name ? -1 : 1));
  return { status: 200, headers, body: sorted.map(writeLimit) };
}
