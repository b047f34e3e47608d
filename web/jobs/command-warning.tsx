/** Warns if the job's shell command can end with the wrong result. */
import { useQuery } from '@tanstack/react-query';
import type { ReactNode } from 'react';
import type { Job } from '../../src/api/job-schemas.ts';
import { textToCheck } from '../../src/jobs/options/shell-syntax.ts';
import type { ShellJob } from '../../src/jobs/shell/advice.ts';
import { joinWarnings } from '../../src/jobs/warning.ts';
import { useWriteWarnings } from '../api/write-warnings.ts';

export function CommandWarning({ job }: { readonly job: Job }): ReactNode {
  const { executor, executor_config: executorConfig, pipefail = false, errexit = false, background } = job;
  const definition = { executor, executorConfig, pipefail, errexit, background } as ShellJob;
  // The check runs here, because the server would refuse a viewer's copy of a job with masked secrets.
  const { data: warning } = useQuery({
    queryKey: ['command-warning', definition],
    enabled: textToCheck(definition) !== '',
    queryFn: async () => (await import('../../src/jobs/shell/advice.ts')).commandWarning(definition) ?? '',
  });
  const banner = useWriteWarnings();
  if (
    !warning ||
    banner.some(({ subject, parts }) => subject === `${job.name}: ` && joinWarnings(parts).includes(warning))
  )
    return null;
  return (
    <p className="warning command-warning">
      <b>Warning:</b> {warning}
    </p>
  );
}
