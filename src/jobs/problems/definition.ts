/** What every view needs to know about a kind of problem. A new kind is a table entry, plus a detector. */
import type { Section } from '../manual-sections.ts';

export interface ProblemDefinition {
  /** A noun phrase. Notifications store the titles of job problems, so changing one needs a feature level. */
  readonly title: string;
  /** When the problem is reported, in Markdown for `docs/reference/`. */
  readonly meaning: string;
  /** Plain sentences. A detector may have more specific advice. */
  readonly remedy: string;
  /** The command to run next, without `carillon`. `JOB`, `RUN` and `WORKFLOW` are placeholders. */
  readonly command: string;
  readonly section: Section;
  /** The hold time: how long the problem must last before it is sent. A restart can cause some problems for a moment. */
  readonly afterMs: number;
  /** The hand-written rule in `deploy/alerts.yml` that covers the kind. Otherwise, `npm run reference` generates a rule. */
  readonly alert?: string;
  /** Of the generated rule; `warning` by default. */
  readonly severity?: 'critical' | 'info';
}

export interface JobProblemDefinition extends ProblemDefinition {
  /** The marker in the web UI. */
  readonly status: 'bad' | 'late' | 'missed' | 'wait';
  /** The overview's filter that selects the kind. */
  readonly category: string;
}
