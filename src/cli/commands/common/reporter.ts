/**
 * Writes a client command's diagnostics to stderr. With `--json`, each line is an object: `{"code", "message"}` for
 * errors, `{"warning"}` or `{"note"}`.
 */
import { CodedError, messageOf, stackOf } from '../../../base/errors.ts';

export interface Reporter {
  note(text: string): void;
  warn(text: string): void;
  fail(error: unknown): void;
}

export function createReporter(
  isJson: boolean,
  write: (text: string) => void = (text) => void process.stderr.write(text),
): Reporter {
  const writeLine = (value: Readonly<Record<string, string>>): void => write(`${JSON.stringify(value)}\n`);
  if (isJson) {
    return {
      note: (note) => writeLine({ note }),
      warn: (warning) => writeLine({ warning }),
      fail: (error) =>
        writeLine({ code: error instanceof CodedError ? error.code : 'internal', message: messageOf(error) }),
    };
  }
  return {
    note: (text) => write(`${text}\n`),
    warn: (text) => write(`warning: ${text}\n`),
    fail: (error) => write(`carillon: ${errorText(error)}\n`),
  };
}

/** An error without a code is a bug, so print its stack. */
function errorText(error: unknown): string {
  if (error instanceof CodedError || !(error instanceof Error)) return messageOf(error);
  return stackOf(error);
}
