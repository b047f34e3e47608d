/** A run's fields as the caller may read them. Filters see only these, or a caller could guess a masked secret. */

import { runView } from '../../scheduler/state/model/reader.ts';
import type { RunRow } from '../../scheduler/state/model/run-row.ts';
import { redactHeader, redactPayload, redactValue } from '../access/redact.ts';
import { writeJson } from '../json.ts';
import type { ApiRequest } from '../request.ts';
import { readResult, shownPayload } from '../view-json.ts';
import { runAsSupplied } from './run-as-supplied.ts';
import type { Visibility } from './run-fields.ts';

export function visibilityFor({ rights }: Pick<ApiRequest, 'rights'>): Visibility {
  return {
    payload(row: RunRow) {
      const overrides = row.change && runAsSupplied(runView(row)).change;
      const payload = overrides && shownPayload(overrides);
      return payload && redactPayload(rights, payload);
    },
    header: (name, value) => redactHeader(rights, name, value),
    result: (json) => writeJson(redactValue(rights, readResult(json))),
  };
}
