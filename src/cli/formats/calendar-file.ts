/** Reads a calendar from a file or URL: either iCalendar, or one closed day or time range per line. */
import { CodedError, messageOf, type ValidationError } from '../../base/errors.ts';
import { decodeText } from '../../base/text/decode.ts';
import { describeFormat } from '../../base/text/detect-format.ts';
import { readCalendar } from '../../jobs/schedule/calendar.ts';
import { createIntlZones } from '../../jobs/schedule/time/intl-zones.ts';
import { extractBasicAuth } from '../commands/common/server-address.ts';
import { readText } from '../commands/common/session.ts';
import { closuresOf, type ExpandedCalendar, isICalendar } from './icalendar.ts';

const DOWNLOAD_MS_MAX = 60_000;
const DOWNLOAD_BYTES_MAX = 20_000_000;

export async function readClosures(
  file: string,
): Promise<Pick<ExpandedCalendar, 'closed'> & Partial<ExpandedCalendar>> {
  const isAddress = /^(?:https?|webcals?):\/\//i.test(file);
  const what = isAddress ? `the response from ${hostOf(file)}` : file === '-' ? 'the input' : file;
  const text = isAddress ? await download(file, what) : readText(file, 'calendar file');
  if (isICalendar(text)) return closuresOf(text, what, { zones: createIntlZones(), nowMs: Date.now() });
  const foreign = text.trimStart().startsWith('<') ? describeFormat(text) : undefined;
  if (foreign !== undefined) throw new CodedError('invalid', `${what} is not a calendar: it looks like ${foreign}`);
  if (text.trim() === '')
    throw new CodedError('invalid', `${what} is empty, and a calendar needs closed days or hours`);
  const closed = text.split(/\r\n?|\n/);
  const faults: ValidationError[] = [];
  // Validate locally for correct line numbers: the server counts from 0 and skips empty lines.
  readCalendar(
    closed.map((line) => line.trim() || '#'),
    faults,
  );
  const [fault] = faults;
  if (fault === undefined) return { closed };
  const line = Number(fault.field.replace('closed.', '')) + 1;
  throw new CodedError(
    'invalid',
    `${what}, line ${line}: '${fault.value}' ${fault.message}; allowed: ${fault.allowed}`,
  );
}

/** Errors show only the host, because the URL of a private calendar is a secret. */
function hostOf(address: string): string {
  if (URL.canParse(address)) return new URL(address).host;
  throw new CodedError('invalid', `${address} is not a valid calendar URL`);
}

async function download(address: string, what: string): Promise<string> {
  const url = new URL(address.replace(/^webcals?:/i, 'https:'));
  const headers = extractBasicAuth(url);
  try {
    const response = await fetch(url, { headers, signal: AbortSignal.timeout(DOWNLOAD_MS_MAX) });
    if (!response.ok) throw new CodedError('invalid', `${what} has status ${response.status}: does it need a login?`);
    const bytes: Uint8Array[] = [];
    let size = 0;
    for await (const part of response.body ?? []) {
      size += part.byteLength;
      if (size > DOWNLOAD_BYTES_MAX) throw new CodedError('invalid', `${what} is too long for a calendar`);
      bytes.push(part);
    }
    return decodeText(Buffer.concat(bytes), what);
  } catch (cause) {
    if (cause instanceof CodedError) throw cause;
    const reason = messageOf((cause as Error).cause ?? cause);
    throw new CodedError('invalid', `no answer from ${hostOf(address)}: ${reason}`, { cause });
  }
}
