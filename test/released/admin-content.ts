/** Admin data that releases store from 0bc3d6cc on: secrets, tokens, the audit log and job versions. */

import type { RetryOptions } from '../helpers/call-with-retry.ts';
import type { ApiClient } from '../helpers/fires.ts';
import { readPages } from './content.ts';
import { migratedChanges } from './migration.ts';
import { valueMismatches } from './shape.ts';

type Item = Readonly<Record<string, unknown>>;
type ByJob<Kind> = Readonly<Record<string, Kind>>;

export interface AdminContent {
  readonly secrets: readonly Item[];
  readonly tokens: readonly Item[];
  /** The tokens themselves, by name; one was revoked. */
  readonly token_texts: Readonly<Record<string, string>>;
  readonly audit: readonly Item[];
  readonly versions: ByJob<readonly Item[]>;
  /** By version. */
  readonly version_jobs?: ByJob<ByJob<Item>>;
}

/** Returns a line for each lost or changed value. */
export async function adminMismatches(released: AdminContent, api: ApiClient): Promise<readonly string[]> {
  const get = (path: string, options?: RetryOptions) => api.call('GET', path, options);
  const mismatches: string[] = [];
  const compare = (label: string, current: unknown, expected: unknown) =>
    void mismatches.push(...valueMismatches(current, expected, label));

  compare('secrets', (await get('/v1/secrets')).items, released.secrets);
  compare('tokens', (await get('/v1/tokens')).items, released.tokens);
  for (const [name, text] of Object.entries(released.token_texts)) {
    const isKnown = released.tokens.some((token) => token['name'] === name);
    const headers = { Authorization: `Bearer ${text}` };
    const { body } = await get('/v1/whoami', { headers, status: isKnown ? 200 : 401 });
    if (isKnown) compare(`token ${name}`, body['token'], name);
  }
  const known = new Set(released.audit.map(({ id }) => id));
  // Ignore the entries that later requests have added.
  const audit = (await readPages(api, '/v1/audit?limit=1000')).filter(({ id }) => known.has(id));
  compare('audit', audit, released.audit.map(migratedChanges));
  for (const [job, versions] of Object.entries(released.versions))
    compare(`versions of ${job}`, (await get(`/v1/jobs/${job}/versions`)).items, versions.map(migratedChanges));
  for (const [job, versions] of Object.entries(released.version_jobs ?? {})) {
    for (const [version, document] of Object.entries(versions))
      compare(`version ${version} of ${job}`, (await get(`/v1/jobs/${job}/versions/${version}`)).body['job'], document);
  }
  return mismatches.slice(0, 20);
}
