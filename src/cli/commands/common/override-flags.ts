/** The flags that give a run its payload, inputs and other overrides. */
import type { Command } from 'commander';
import { RawJson, writeJson } from '../../../api/json.ts';
import { CodedError, messageOf } from '../../../base/errors.ts';
import { parseJsonText } from '../../../base/text/decode.ts';
import type { ClientCall } from '../../../client/client.ts';
import { takesJson } from '../../../jobs/executor-kinds/executor-kinds.ts';
import type { Json } from '../../../jobs/job.ts';
import { pairs } from './name-values.ts';
import { readText } from './read-input.ts';
import { collect } from './session.ts';

export interface PayloadFlags {
  readonly payload?: string;
  readonly payloadFile?: string;
  readonly input?: readonly string[];
}

export interface OverrideFlags extends PayloadFlags {
  readonly command?: string;
  readonly env?: readonly string[];
  readonly tag?: readonly string[];
  readonly node?: string;
}

export function overridesOf(
  { command, env, payload, input, tag, node }: Omit<OverrideFlags, 'payload'> & { readonly payload?: Payload },
  options: Readonly<Record<string, Json | undefined>> = {},
): Pick<ClientCall, 'body'> {
  const change = writeJson({
    command,
    env: env && pairs('--env', env),
    payload,
    inputs: input && pairs('--input', input),
    tags: tag && pairs('--tag', tag),
    node,
    ...options,
  });
  return change === '{}' ? {} : { body: change };
}

type Payload = RawJson | string | undefined;

/** Only functions and workers take JSON; all other executors get the payload verbatim. Refuses malformed JSON. */
export function payloadFor(executor: unknown, { payload, payloadFile }: PayloadFlags): Payload {
  if (payload === undefined || !takesJson(String(executor))) return payload;
  try {
    parseJsonText(payload, (payloadFile ?? '-') === '-' ? 'the payload' : `the payload in ${payloadFile}`);
    return new RawJson(payload);
  } catch (error) {
    const isMeantAsJson = /^\s*[{[]/.test(payload) || /\.json$/i.test(payloadFile ?? '');
    if (!isMeantAsJson) return payload;
    throw new CodedError('invalid', `${messageOf(error)}; to send it as text, write it as a JSON string`);
  }
}

export function addPayloadFlags(command: Command): Command {
  return command
    .option('--payload <text>', 'payload for the run: standard input, function input or request body')
    .option('--payload-file <file>', 'read the payload from a file, or from standard input with -')
    .option('--input <name=value>', "set one of the job's inputs (repeatable)", collect);
}

export function withPayloadFile<Flags extends PayloadFlags>(flags: Flags): Flags {
  if (flags.payloadFile === undefined) return flags;
  if (flags.payload !== undefined)
    throw new CodedError('invalid', '--payload and --payload-file cannot be used together');
  if (flags.payloadFile === '')
    throw new CodedError('invalid', '--payload-file is empty: specify a file, or - for standard input');
  return { ...flags, payload: readText(flags.payloadFile, 'the payload in', 'payload') };
}
