/** Handlers for the cluster settings (job defaults and retention), which are initialised from flags on first start. */
import { formatDuration } from '../jobs/duration.ts';
import { ZONE, zoneMistake } from '../jobs/zone-names.ts';
import { type ClusterSettings, DEFAULT_KEEP_AUDIT_MS } from '../scheduler/state/settings.ts';
import { type Answer, type ApiContext, type Call, mustBeKnownToAll } from './call.ts';
import type { JsonOut } from './json-text.ts';
import { OPERATIONS } from './operation-table.ts';
import { fault, readFields } from './query.ts';
import { done, submit } from './write-operations.ts';

const FIELDS = OPERATIONS['settings-set'].query;

export const CLUSTER_SETTINGS = { settings: getSettings, 'settings-set': setSettings };

async function getSettings(context: ApiContext, _call: Call): Promise<Answer> {
  return answerOf(context, await context.backend.settings());
}

/** Omitted settings are left unchanged. */
async function setSettings(context: ApiContext, call: Call): Promise<Answer> {
  const given = readFields(FIELDS, call.query);
  const {
    default_zone: defaultZone,
    default_targets: defaultTargets,
    keep_fires: keepFiresMs,
    keep_audit: keepAuditMs,
  } = given;
  if (keepAuditMs !== undefined) await mustBeKnownToAll(context, 'keep_audit', 8);
  const mistake = defaultZone === undefined ? undefined : zoneMistake(context.zones, defaultZone);
  if (mistake !== undefined) throw fault('default_zone', defaultZone, ZONE, mistake);
  const settings = {
    ...(defaultZone === undefined ? {} : { defaultZone }),
    ...(defaultTargets === undefined ? {} : { defaultTargets }),
    ...(keepFiresMs === undefined ? {} : { keepFiresMs }),
    ...(keepAuditMs === undefined ? {} : { keepAuditMs }),
  };
  if (Object.keys(settings).length === 0)
    throw fault('settings', null, `one or more of ${Object.keys(FIELDS).join(', ')}`, 'are missing');
  const result = await submit(context, call, { type: 'set-settings', settings }, { body: JSON.stringify(settings) });
  return answerOf(context, done(result, 'settings').settings);
}

function answerOf({ backend }: ApiContext, settings: ClusterSettings): Answer {
  const { defaultZone, defaultTargets, keepFiresMs, keepAuditMs = DEFAULT_KEEP_AUDIT_MS } = settings;
  const { cluster } = backend.facts();
  const body: JsonOut = {
    cluster,
    default_zone: defaultZone,
    default_targets: defaultTargets,
    keep_fires: formatDuration(keepFiresMs),
    keep_audit: formatDuration(keepAuditMs),
  };
  return { status: 200, headers: {}, body };
}
