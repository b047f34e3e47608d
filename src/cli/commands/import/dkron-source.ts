/** Reads Dkron jobs from a running server or from a saved `/v1/jobs` response. */
import { existsSync } from 'node:fs';
import { CodedError, messageOf } from '../../../base/errors.ts';
import { parseJsonText, parseJsonTexts } from '../../../base/text/decode.ts';
import { extractBasicAuth, withScheme } from '../common/server-address.ts';
import { readText } from '../common/session.ts';

const DOWNLOAD_MS_MAX = 60_000;

export async function readDkronJobs(source: string): Promise<unknown> {
  const isAddress = /^https?:/i.test(source) || (/^[\w.-]+:\d+\/?$/.test(source) && !existsSync(source));
  if (isAddress) return parseJsonText(await download(source), 'the answer of Dkron');
  const texts = parseJsonTexts(readText(source, 'job file'), `job file ${source}`);
  return texts.flatMap(({ value }) => value);
}

/** Accepts the URL of the server, its API or its web UI. */
async function download(source: string): Promise<string> {
  const url = new URL(withScheme(source));
  url.pathname = `${url.pathname.replace(/\/(?:v1|ui)(?:\/.*)?$/, '').replace(/\/+$/, '')}/v1/jobs`;
  url.hash = '';
  // Basic authentication, for a proxy in front of Dkron.
  const headers = extractBasicAuth(url);
  try {
    const response = await fetch(url, { headers, signal: AbortSignal.timeout(DOWNLOAD_MS_MAX) });
    if (response.ok) return await response.text();
    throw new CodedError('invalid', `${url} responded with status ${response.status}: is it a Dkron server?`);
  } catch (cause) {
    if (cause instanceof CodedError) throw cause;
    throw new CodedError('invalid', `no answer from ${url}: ${messageOf((cause as Error).cause ?? cause)}`, { cause });
  }
}
