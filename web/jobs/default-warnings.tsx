/** Warns if a 2026 default has affected the job's recent runs. */
import type { ReactNode } from 'react';
import type { Job } from '../../src/api/job-schemas.ts';
import type { Execution, ListedRun } from '../../src/api/runs/schemas.ts';
import { describeRisk, findDefaultRisks, riskRemedy } from '../../src/jobs/default-risks.ts';
import { hasUncheckedStatus } from '../../src/jobs/options/status-codes.ts';
import { hasDefaultTargets, useSettings } from '../api/settings.ts';
import { ManualLink } from '../components/manual-link.tsx';
import { capitalize } from '../format/text.ts';

interface DefaultWarningsProps {
  readonly job: Job;
  /** Newest first. */
  readonly runs: readonly ListedRun[];
  readonly executions: readonly Execution[];
}

export function DefaultWarnings({ job, runs, executions }: DefaultWarningsProps): ReactNode {
  const settings = useSettings();
  const { executor, executor_config: executorConfig, tags, targets = null } = job;
  const definition = { executor, executorConfig, tags, targets } as Parameters<typeof findDefaultRisks>[0];
  const reasons = new Map(
    executions.filter(({ reason }) => hasUncheckedStatus(reason)).map(({ run, reason }) => [run, reason]),
  );
  const recent = runs
    .filter((run) => run.finished_at !== null)
    .map((run) => ({ targets: run.targets, reason: reasons.get(run.id) ?? '' }));
  return findDefaultRisks(definition, recent, settings === undefined || hasDefaultTargets(settings)).map((risk) => {
    const [before, command, after] = riskRemedy(risk, job.name);
    return (
      <p key={risk} className="warning">
        <b>{capitalize(describeRisk(risk))}.</b>
        <br />
        {before} <code>{command}</code> {after} <ManualLink section="defaults" />
      </p>
    );
  });
}
