/** Parses the request for a join token. */
import type { ValidationError } from '../../base/errors.ts';
import type { Json } from '../../jobs/job.ts';
import { readUntil } from '../../jobs/pause.ts';
import type { WallClock } from '../../jobs/schedule/time/instant.ts';
import { isJsonMap } from '../../jobs/values/field-types.ts';
import { parseDurationBetween, readWholeNumber } from '../../jobs/values/scalars.ts';
import type { JoinTokenGrant } from '../../scheduler/state/model/agent-rows.ts';
import { parseJson, shorten, shortenValue } from '../json.ts';
import { invalid, VALIDATION_ERRORS_MAX } from '../problem.ts';

const DESCRIPTION_MAX = 255;
const TAGS_BYTES_MAX = 4_096;
const USES_MAX = 1_000_000;
const OFFLINE_MS_MIN = 5_000;
const OFFLINE_MS_MAX = 12 * 3_600_000;
const BUILT_IN_TAGS = ['server', 'version'];

type Fail = (field: string, value: Json, allowed: string, message?: string) => undefined;

/** Throws `invalid` with all validation errors. */
export function readGrant(body: Uint8Array, clock: WallClock): Omit<JoinTokenGrant, 'id' | 'hash'> {
  const sent = body.byteLength === 0 ? {} : parseJson(body);
  if (!isJsonMap(sent))
    throw invalid('the join token', [
      { field: '', value: null, allowed: '{"uses": 3}', message: 'is not a JSON object' },
    ]);
  const given = Object.fromEntries(Object.entries(sent).filter(([, value]) => value !== null && value !== ''));
  const faults: ValidationError[] = [];
  const fail: Fail = (field, value, allowed, message = 'is not allowed') =>
    void faults.push({ field: shorten(field, DESCRIPTION_MAX), value: shortenValue(value), allowed, message });

  const description = readDescription(given['description'], fail);
  const tags = readTags(given['tags'] ?? {}, given['any_tags'] ?? false, fail);
  const expiresMs = readExpiry(given['expires'] ?? '1h', clock, fail);
  const usesMax = readUses(given['uses'] ?? 1, fail);
  const maxOfflineMs = readMaxOffline(given['max_offline'], given['ephemeral'] ?? false, fail);
  if (faults.length > 0) throw invalid('the join token', faults.slice(0, VALIDATION_ERRORS_MAX));
  return {
    ...(description === undefined ? {} : { description }),
    tags,
    ...(expiresMs === undefined ? {} : { expiresMs }),
    ...(usesMax === undefined ? {} : { usesMax }),
    ...(maxOfflineMs === undefined ? {} : { maxOfflineMs }),
  };
}

function readDescription(given: Json | undefined, fail: Fail): string | undefined {
  if (given === undefined) return undefined;
  if (typeof given === 'string' && given.length <= DESCRIPTION_MAX && !/\p{Cc}/u.test(given)) return given;
  return fail('description', given, `one line of at most ${DESCRIPTION_MAX} characters`);
}

/** Accepts only the tags that `--tag` can express. */
function readTags(given: Json, anyTags: Json, fail: Fail): JoinTokenGrant['tags'] {
  if (!isJsonMap(given) || Buffer.byteLength(JSON.stringify(given)) > TAGS_BYTES_MAX)
    return fail('tags', given, `an object of at most ${TAGS_BYTES_MAX} bytes, such as {"role": "web"}`) ?? {};
  for (const [tag, value] of Object.entries(given)) {
    if (BUILT_IN_TAGS.includes(tag)) fail(`tags.${tag}`, value, 'another name', 'is a built-in tag');
    else if (tag === '' || tag.includes('=') || !isTagText(tag) || typeof value !== 'string' || !isTagText(value))
      fail(`tags.${tag}`, value, 'text without commas or surrounding spaces, and no = in the name');
  }
  const isAny = readFlag('any_tags', anyTags, fail);
  if (isAny && Object.keys(given).length > 0)
    fail('any_tags', anyTags, 'tags or any_tags', 'cannot be used together with tags');
  return isAny ? null : (given as Readonly<Record<string, string>>);
}

function readFlag(field: string, given: Json, fail: Fail): boolean {
  const isSet = given === true || given === 'true';
  if (!isSet && given !== false && given !== 'false') fail(field, given, 'true or false');
  return isSet;
}

function readMaxOffline(given: Json | undefined, ephemeral: Json, fail: Fail): number | undefined {
  if (!readFlag('ephemeral', ephemeral, fail))
    return given === undefined ? undefined : fail('max_offline', given, 'both or neither', 'requires ephemeral');
  const text = given ?? '10m';
  const offlineMs = typeof text === 'string' ? parseDurationBetween(text, OFFLINE_MS_MIN, OFFLINE_MS_MAX) : undefined;
  return offlineMs ?? fail('max_offline', text, 'a duration from 5s to 12h');
}

function isTagText(text: string): boolean {
  return text === text.trim() && !/[,\p{Cc}]/u.test(text);
}

function readExpiry(given: Json, { nowMs, zone }: WallClock, fail: Fail): number | undefined {
  if (given === 'never') return undefined;
  const untilMs = typeof given === 'string' ? readUntil(given.trim(), nowMs, zone) : undefined;
  return untilMs ?? fail('expires', given, 'a future time, such as 30m, 7d or 2027-12-24T18:00:00Z, or never');
}

function readUses(given: Json, fail: Fail): number | undefined {
  if (given === 'unlimited') return undefined;
  return readWholeNumber(given, 1, USES_MAX) ?? fail('uses', given, `1 to ${USES_MAX}, or unlimited`);
}
