/** Records: named tokens, secrets and calendars. To add a kind, extend `Records` and `RECORDS_MAX`. */
import { noSuch } from '../../../base/errors.ts';
import { isSameJson } from '../../../base/json/same-json.ts';
import { RECORD_NAME_PATTERN, RECORD_NAME_SYNTAX } from '../../../jobs/names.ts';
import { type Applied, type ApplyContext, refused } from '../core/apply-context.ts';
import type { CalendarRecord, RecordChange, RecordKind, RecordRow } from '../model/record-rows.ts';
import { keys } from '../model/row-keys.ts';
import { isCalendarInUse, nextCalendarVersion, nextVersion } from './calendars.ts';

/** Maximum number of records per kind. */
const RECORDS_MAX: Readonly<Record<RecordKind, number>> = { token: 1_000, secret: 1_000, calendar: 1_000 };

const NAME = new RegExp(`^${RECORD_NAME_PATTERN}$`);

export function setRecord({ state, index, loggedMs, signature }: ApplyContext, change: RecordChange): Applied {
  const { kind, name, value, isNew, instead } = change;
  const key = keys.record(kind, name);
  const known = state.get<RecordRow>(key);
  const calendar = kind === 'calendar' ? (known?.value as CalendarRecord | undefined) : undefined;
  const changed = nextCalendarVersion(state.meta, loggedMs, calendar);
  const { [kind]: count = 0 } = state.meta.records ?? {};
  if (isNew === true && known !== undefined) return refused('conflict', `there is a ${kind} '${name}' already`);
  if (instead !== undefined) {
    const isSame = known !== undefined && 'sealed' in known.value && known.value.sealed === instead;
    if (isSame && value !== null) state.put(key, { ...known, value });
  } else if (value === null) {
    if (known === undefined) return refused('not-found', noSuch(kind, name));
    if (kind === 'calendar' && isCalendarInUse(state.meta, name))
      return refused('conflict', `jobs name calendar '${name}': change these first`);
    state.delete(key);
  } else {
    if (!NAME.test(name))
      return refused('invalid', `'${name.slice(0, 80)}' is no name of a ${kind}: ${RECORD_NAME_SYNTAX}`);
    if (known === undefined && count >= RECORDS_MAX[kind])
      return refused('overloaded', `there are ${RECORDS_MAX[kind]} ${kind}s already: delete one first`);
    // Calendars are often re-uploaded daily; an identical one must not cause replanning.
    if ('closed' in value && isSameJson(calendar?.closed, value.closed)) return DONE;
    const createdMs = known?.createdMs ?? loggedMs;
    const stored = 'closed' in value ? nextVersion(calendar, value, changed) : value;
    state.put(key, { type: 'record', name, value: stored, createdMs, modifiedMs: loggedMs, ...signature });
  }
  if (kind === 'calendar') state.meta = { ...state.meta, calendarsChanged: changed };
  const added = Number(state.get(key) !== undefined) - Number(known !== undefined);
  state.meta = { ...state.meta, records: { ...state.meta.records, [kind]: count + added, index } };
  return DONE;
}

const DONE: Applied = { result: { type: 'record' }, answer: { type: 'record' } };
