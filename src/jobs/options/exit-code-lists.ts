/** The options `success_exit_codes` and `no_retry_exit_codes` of shell jobs. */
import type { ExecutorConfig, OptionReader } from './option-reader.ts';

export interface ExitCodeLists {
  /** 0 is a success even if it is not listed. */
  readonly successCodes?: readonly number[];
  readonly noRetryCodes?: readonly number[];
}

const SUCCESS = 'success_exit_codes';
const NO_RETRY = 'no_retry_exit_codes';
const NOT_RETRIED = `not retried because of ${NO_RETRY}`;
const CODE_MAX = 255;
const SYNTAX = `comma-separated exit codes or ranges up to ${CODE_MAX}, such as 24 or 1,64-78`;

export function readExitCodes(reader: OptionReader): ExitCodeLists {
  const successCodes = reader.parsed(SUCCESS, parseExitCodes, SYNTAX);
  const noRetryCodes = reader.parsed(NO_RETRY, parseExitCodes, SYNTAX);
  const success = noRetryCodes?.find((code) => code === 0 || successCodes?.includes(code));
  if (success !== undefined)
    reader.addError(NO_RETRY, `codes other than 0 and those in ${SUCCESS}`, `contains ${success}, which is a success`);
  return { ...(successCodes && { successCodes }), ...(noRetryCodes && { noRetryCodes }) };
}

/** Returns the name of a list that is set, if any. */
export function exitCodeOptionIn(config: ExecutorConfig | null): string | undefined {
  return [SUCCESS, NO_RETRY].find((option) => String(config?.[option] ?? '').trim() !== '');
}

export function hasSameExitCodes(left: ExecutorConfig | null, right: ExecutorConfig | null): boolean {
  return [SUCCESS, NO_RETRY].every((option) => String(left?.[option] ?? '') === String(right?.[option] ?? ''));
}

export function withoutExitCodes(config: ExecutorConfig | null): ExecutorConfig {
  const { [SUCCESS]: _success, [NO_RETRY]: _noRetry, ...rest } = config ?? {};
  return rest;
}

/** Returns the `reason` of an attempt that succeeds only because its code is listed, or else ''. */
export function listedSuccess({ successCodes }: ExitCodeLists, code: number | null): string {
  return code && successCodes?.includes(code) ? `exit code ${code} is in ${SUCCESS}` : '';
}

interface Failure {
  readonly reason: string;
  readonly reasonCode?: string;
  readonly retryInMs?: number | null;
}

/** Makes a failure permanent if its code is listed. A reason that the job has reported stays as it is. */
export function withListedRetry<Ended extends Failure>(ended: Ended, lists: ExitCodeLists, code: number | null): Ended {
  if (code === null || ended.retryInMs === null || !lists.noRetryCodes?.includes(code)) return ended;
  const reason = ended.reasonCode === 'exit-status' ? `${ended.reason}, ${NOT_RETRIED}` : ended.reason;
  return { ...ended, reason, retryInMs: null };
}

function parseExitCodes(text: string): readonly number[] | undefined {
  const codes = new Set<number>();
  for (const item of new Set(text.match(/[^\s,]+/g))) {
    const [, first, last = first] = /^(\d{1,3})(?:-(\d{1,3}))?$/.exec(item) ?? [];
    if (first === undefined || Number(first) > Number(last) || Number(last) > CODE_MAX) return undefined;
    for (let code = Number(first); code <= Number(last); code += 1) codes.add(code);
  }
  return codes.size === 0 ? undefined : [...codes];
}
