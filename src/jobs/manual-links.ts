/** Maps fields, options, problems and warnings to their sections of the manual. */
import { kindOf } from './executor-kinds/executor-kinds.ts';
import { type Section, sectionPath, warningSection } from './manual-sections.ts';
import { definitionOf } from './problems/problems.ts';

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
  return sectionPath(sectionOf(topic));
}

function sectionOf(topic: ManualTopic): Section {
  if ('section' in topic) return topic.section;
  if ('field' in topic) return `reference/job-fields#${topic.field.replace(/[.[].*/, '')}`;
  if ('problem' in topic) return definitionOf(topic.problem).section;
  if ('warning' in topic) return warningSection(topic.warning) ?? 'troubleshooting';
  if (kindOf(topic.executor) === undefined) return 'executors#custom-executors';
  // The reference lists the options of an alias only once.
  const executor = topic.executor === 'docker' ? 'container' : topic.executor;
  return `reference/executors#${executor}${topic.option ? `-${topic.option}` : ''}`;
}
