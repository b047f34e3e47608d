/** The check for jobs that a 2026 default has affected. It is never worse than a warning, since that may be intended. */
import { DEFAULT_RISKS, type DefaultRisk, describeRisk, riskRemedy } from '../../jobs/default-risks.ts';
import { LATEST_DEFAULTS } from '../../jobs/defaults.ts';
import type { Facts } from './facts.ts';
import { about, ok, type Result, unlessAny, warning } from './findings.ts';

const PREVIEW = `To preview that for all jobs: carillon job update --all --defaults ${LATEST_DEFAULTS} --dry-run`;

export function checkDefaults({ jobs, unreadJobs }: Facts): readonly Result[] {
  const problems = (Object.keys(DEFAULT_RISKS) as DefaultRisk[]).flatMap((risk) =>
    about(
      jobs.filter(({ defaultRisks }) => defaultRisks?.includes(risk)),
      (names) => warning(`${describeRisk(risk)}: ${names}`, `${riskRemedy(risk, 'NAME').join(' ')} ${PREVIEW}`),
    ),
  );
  return [
    ...unlessAny(problems, 'no recent run accepted an error status or ran on several nodes by default'),
    ...(unreadJobs > 0 ? [ok(`${unreadJobs} jobs were not checked`)] : []),
  ];
}
