/** The options of an outgoing HTTP request, shared by webhook notifications and the `http` processor. */
import { HEADERS, parseHeaders } from './http-options.ts';
import { addressTemplate, bodyTemplate } from './message-variables.ts';
import { choice, parsed } from './option.ts';

export const REQUEST_OPTIONS = {
  url: addressTemplate({ meaning: 'where it goes; variables may stand behind the host' }),
  method: choice({ meaning: 'the method', standard: '`POST`' }, ['POST', 'PUT', 'PATCH', 'GET', 'DELETE'], 'POST'),
  headers: parsed(
    { meaning: 'further headers: lines of `Name: value`, or a list or an object of them' },
    { type: 'headers', parse: parseHeaders, allowed: HEADERS, otherwise: [] },
  ),
  payload: bodyTemplate({ meaning: 'the body', standard: 'all that is known, as JSON' }),
} as const;
