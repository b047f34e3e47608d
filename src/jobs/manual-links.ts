/** Maps fields, options, problems and warnings to their sections of the manual. */

/** A page of `docs/` without its extension, and optionally an anchor: `jobs#retries`. */
export type Section = string;

export type ManualTopic =
  | { readonly section: Section }
  /** A JSON name or path, such as `retry.delay`. */
  | { readonly field: string }
  | { readonly executor: string; readonly option?: string }
  /** The kind of a job's or the cluster's problem. */
  | { readonly problem: string }
  | { readonly warning: string };

/** Relative to the web UI's root. An unknown problem or warning, as from a newer server, leads to a general page. */
export function manualPath(topic: ManualTopic): string {
  return `manual/${sectionOf(topic).replace(/(?=#)|$/, '.html')}`;
}

function sectionOf(topic: ManualTopic): Section {
  if ('section' in topic) return topic.section;
  if ('field' in topic) return `reference/job-fields#${topic.field.replace(/[.[].*/, '')}`;
  if ('executor' in topic) return `reference/executors#${topic.executor}${topic.option ? `-${topic.option}` : ''}`;
  return 'troubleshooting';
}
