/** Shows the server's explanation of what triggers a job and why it is not running. */
import type { Why } from '../../src/api/rows/job-answers.ts';
import { part } from '../api.ts';
import { useApi } from '../data.ts';

import { capital, withClockTimes } from '../words.ts';

export function WhyNow({ job, zone }: { readonly job: string; readonly zone: string }) {
  const why = useApi<Why>(`/v1/jobs/${part(job)}/why`).data?.body;
  return <p className="soft">{why === undefined ? 'Loading …' : `${capital(withClockTimes(why.answer, zone))}.`}</p>;
}
