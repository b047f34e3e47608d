/** Warns if the job's shell command can end with the wrong result. */
import { useQuery } from '@tanstack/react-query';
import type { ReactNode } from 'react';
import type { Job } from '../../src/api/job-schemas.ts';
import { RELEASED_DEFAULTS } from '../../src/jobs/defaults.ts';
import { textToCheck } from '../../src/jobs/options/shell-syntax.ts';
import type { ShellJob } from '../../src/jobs/shell/advice.ts';
import { useWriteWarnings } from '../api/write-warnings.ts';

export function CommandWarning({ job }: { readonly job: Job }): ReactNode {
  const { executor, executor_config: executorConfig, pipefail = false, defaults = RELEASED_DEFAULTS, background } = job;
  const definition = { executor, executorConfig, pipefail, defaults, background } as ShellJob;
  // The check runs here, because the server would refuse a viewer's copy of a job with masked secrets.
  const { data: warning } = useQuery({
    queryKey: ['command-warning', definition],
    enabled: textToCheck(definition) !== '',
    queryFn: async () => (await import('../../src/jobs/shell/advice.ts')).adviseOnCommand(definition)?.warning ?? '',
  });
  const banner = useWriteWarnings();
  if (!warning || banner.some(({ subject, text }) => subject === `${job.name}: ` && text.includes(warning)))
    return null;
  const [problems, ...lines] = warning.trimEnd().split('\n');
  return (
    <div className="warning command-warning">
      <p>
        <b>Warning:</b> {problems}
      </p>
      {lines.length > 0 && <pre>{lines.join('\n')}</pre>}
    </div>
  );
}
