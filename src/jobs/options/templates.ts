/** Template options for notifications and output processors. The first variables are Dkron's, under the same names. */
import { CodedError } from '../../base/errors.ts';
import { isJson } from '../../base/text/decode.ts';
import { insideJson, parseTemplate, type Template } from '../../base/text/template.ts';
import { HEADERS_SYNTAX, parseHeaders } from './http-options.ts';
import { choice, type Option, type OptionDocs, parsed, requiredOption } from './option.ts';

export const VARIABLES = {
  JobName: 'the name of the job',
  Success: '`true` or `false`; unlike in Dkron, `{{if}}` treats `false` as false',
  Output: 'the end of the output; for processors, the full output',
  NodeName: 'the node that ran it',
  StartTime: "when the attempt started, in the job's time zone, such as `2026-12-24T03:00:00+01:00`",
  FinishedAt: 'when it ended',
  ReportingNode: 'the server that sends the notification',
  Report: 'a plain-text report of all the above',
  Happening: 'the event type, such as `failed`',
  Title: 'a one-line summary, such as `backup failed: exit code 3`',
  Reason: 'the reason, such as `exit code 3`',
  Link: 'the URL of the run in the web UI',
  Run: 'the id of the run',
  Id: 'the id of the notification, or of the attempt for processors; unchanged on redelivery',
  IncidentKey: 'for `incident`: identifies the cluster and the cause, in at most 255 characters',
  IncidentState: 'for `incident`: `open` or `resolved`. A test notification is `resolved`',
  IncidentKind: 'for `incident`: the kind of problem, such as `failed-run`',
} as const;

export type Variables = Readonly<Record<keyof typeof VARIABLES, string>>;

const NAMES = Object.keys(VARIABLES);
const SAMPLE = Object.fromEntries(NAMES.map((name) => [name, name === 'Success' ? 'true' : 'x']));

export type Renderer = (variables: Variables) => string;

/** A template whose variables are inserted without escaping. */
export function textTemplate(docs: OptionDocs): Option<Renderer | null> {
  return template(docs, TEMPLATE, (text) => renderer(parseTemplate(text, NAMES)));
}

export interface Body {
  readonly type: string;
  readonly write: Renderer;
}

/**
 * A request body template. If it is JSON, variables are escaped so that it stays valid. The form `payload={…}`, which
 * Dkron's manual shows for Slack, is also supported.
 */
function bodyTemplate(docs: OptionDocs): Option<Body | null> {
  return template(docs, TEMPLATE, (text) => {
    const parsed = parseTemplate(text, NAMES);
    const sample = parsed.render(SAMPLE);
    if (isJsonText(sample)) return { type: 'application/json', write: renderer(parsed, insideJson) };
    if (!FORM.test(sample) || !isJsonText(sample.replace(FORM, '')))
      return { type: 'text/plain; charset=utf-8', write: renderer(parsed) };
    const write = renderer(parsed, (value) => encodeURIComponent(insideJson(value)));
    return { type: 'application/x-www-form-urlencoded', write };
  });
}

/** A URL template. Variables cannot change the host. */
export function urlTemplate(docs: OptionDocs): Option<(variables: Variables) => URL> {
  const option = template(docs, ADDRESS, (text) => {
    const parsed = parseTemplate(text.trim(), NAMES);
    const isFixed = /^https?:\/\/[^/?#{}\s]+/i.test(text.trim());
    if (!isFixed || !URL.canParse(parsed.render(SAMPLE))) throw new CodedError('invalid', 'is not a valid URL');
    return (variables: Variables) => new URL(parsed.render(variables, encodeURIComponent));
  });
  return requiredOption({ ...option, read: (reader, name) => option.read(reader, name) ?? (() => PLACEHOLDER_URL) });
}

/** Matches the field name at the start of a form body. */
const FORM = /^\s*[\w-]+=/;
const TEMPLATE = 'a template';
const ADDRESS = 'an address that begins with http:// or https://; variables are allowed after the host';
const PLACEHOLDER_URL = new URL('http://localhost/');

/** The value is null if the option is unset. `parse` reports errors by throwing `invalid`. */
function template<Value>(docs: OptionDocs, allowed: string, parse: (text: string) => Value): Option<Value | null> {
  return {
    ...docs,
    type: 'template',
    read(reader, name) {
      const text = reader.text(name);
      if (text.trim() === '') return null;
      try {
        return parse(text);
      } catch (error) {
        if (!(error instanceof CodedError)) throw error;
        reader.addError(name, allowed, error.message);
        return null;
      }
    },
  };
}

function renderer(parsed: Template, encode?: (value: string) => string): Renderer {
  return (variables) => parsed.render(variables, encode);
}

function isJsonText(text: string): boolean {
  return /^\s*[{["]/.test(text) && isJson(text);
}

/** The options of an outgoing HTTP request, shared by webhook notifications and the `http` processor. */

export const REQUEST_OPTIONS = {
  url: urlTemplate({ meaning: 'the URL; variables are allowed after the host' }),
  method: choice({ meaning: 'the method', standard: '`POST`' }, ['POST', 'PUT', 'PATCH', 'GET', 'DELETE'], 'POST'),
  headers: parsed(
    { meaning: 'additional headers: lines of `Name: value`, or a list or an object of them' },
    { type: 'headers', parse: parseHeaders, allowed: HEADERS_SYNTAX, otherwise: [] },
  ),
  payload: bodyTemplate({ meaning: 'the body', standard: 'all available data, as JSON' }),
} as const;
