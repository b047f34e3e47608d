/** Checks responses against the schemas in the API's operation table. */
import { API } from '../../src/api/dispatch.ts';
import { type ResponseSchema, routeMismatches } from './schema-mismatches.ts';

export const RESPONSE_SCHEMAS: readonly ResponseSchema[] = API.map(({ name, http, isStream, answer, otherAnswer }) => ({
  name,
  http,
  schema: isStream === true ? null : answer.schema,
  ...(otherAnswer && { other: { status: otherAnswer.status, schema: otherAnswer.shape.schema } }),
}));

/** Checks a successful HTTP response. Returns [] if the URL is not an operation. */
export function responseMismatches(method: string, url: string, text: string, status?: number): readonly string[] {
  return routeMismatches(RESPONSE_SCHEMAS, method, url, text, status);
}
