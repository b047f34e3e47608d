/** Translates links to Dkron's UI, such as `/ui/#/jobs/backup/show/executions`, which emails and tools still use. */

/** Returns the equivalent path relative to the UI root, or undefined if there is none. */
export function fromDkron(hash: string): string | undefined {
  const [, section = '', name = ''] = /^#\/(\w*)(?:\/([^/?]+))?/.exec(hash) ?? [];
  if (section === 'busy') return '/runs';
  if (section !== 'jobs') return undefined;
  if (name === 'create') return '/new';
  return name === '' ? '/jobs' : `/jobs/${name}`;
}
