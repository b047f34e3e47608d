/** Reads a calendar from a file or URL: iCalendar, a table of holidays, or one closed day or time range per line. */
import { CodedError, messageOf } from '../../base/errors.ts';
import { outboundFetch } from '../../base/net/system-outbound-fetch.ts';
import { decodeText } from '../../base/text/decode.ts';
import { createIntlZones } from '../../jobs/schedule/time/intl-zones.ts';
import { readBody, readText } from '../commands/common/read-input.ts';
import { extractBasicAuth } from '../commands/common/server-address.ts';
import type { HolidayList } from './holiday-list.ts';
import { closuresOf, type EventChoices, type ExpandedCalendar, isICalendar } from './icalendar.ts';

const DOWNLOAD_MS_MAX = 60_000;

export async function readClosures(
  file: string,
  choices: EventChoices = {},
): Promise<Pick<ExpandedCalendar, 'closed'> & Partial<ExpandedCalendar>> {
  const isAddress = /^(?:https?|webcals?):\/\//i.test(file);
  const what = isAddress ? `the response from ${hostOf(file)}` : file === '-' ? 'the input' : file;
  const text = isAddress ? decodeText(await download(file, what), what) : readText(file, 'calendar file', 'calendar');
  const { warnings, ...calendar } = isICalendar(text)
    ? await closuresOf(text, what, { zones: createIntlZones(), nowMs: Date.now() }, choices)
    : await readList(text, what);
  return warnings.length === 0 ? calendar : { ...calendar, warnings };
}

async function readList(text: string, what: string): Promise<HolidayList> {
  // A date in a login page or a JSON document must not pass for a holiday.
  if (/^\s*(?:[<{]|\[\s*["{])/.test(text))
    throw new CodedError('invalid', `${what} is HTML, XML or JSON: use iCalendar, CSV, or one date per line`);
  if (text.trim() === '')
    throw new CodedError('invalid', `${what} is empty, and a calendar needs closed days or hours`);
  const { readHolidayList } = await import('./holiday-list.ts');
  return readHolidayList(text, what);
}

/** Errors show only the host, because the URL of a private calendar is a secret. */
function hostOf(address: string): string {
  if (URL.canParse(address)) return new URL(address).host;
  throw new CodedError('invalid', `${address} is not a valid calendar URL`);
}

async function download(address: string, what: string): Promise<Uint8Array> {
  const url = new URL(address.replace(/^webcals?:/i, 'https:'));
  const headers = extractBasicAuth(url);
  try {
    const response = await outboundFetch(url, { headers, signal: AbortSignal.timeout(DOWNLOAD_MS_MAX) });
    if (!response.ok) {
      await response.body?.cancel();
      throw new CodedError('invalid', `${what} has status ${response.status}: does it need a login?`);
    }
    return await readBody(response, what, 'calendar');
  } catch (cause) {
    if (cause instanceof CodedError) throw cause;
    const reason = messageOf((cause as Error).cause ?? cause);
    throw new CodedError('invalid', `no answer from ${hostOf(address)}: ${reason}`, { cause });
  }
}
