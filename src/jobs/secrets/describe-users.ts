/** Lists the jobs that use a secret, for a warning or a table. */
export function describeUsers({ count, jobs }: { readonly count: number; readonly jobs: readonly string[] }): string {
  return `${jobs.join(', ')}${count > jobs.length ? ` and ${count - jobs.length} more` : ''}`;
}
