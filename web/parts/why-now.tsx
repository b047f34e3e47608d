/** Shows the server's explanation of what triggers a job and why it is not running. */
import type { Why } from '../../src/api/rows/job-answers.ts';
import { encodeSegment } from '../api.ts';
import { useApi } from '../data.ts';

import { capitalize, withLocalTimes } from '../words.ts';

export function WhyNow({ job, zone }: { readonly job: string; readonly zone: string }) {
  const why = useApi<Why>(`/v1/jobs/${encodeSegment(job)}/why`).data?.body;
  return <p className="soft">{why === undefined ? 'Loading …' : `${capitalize(withLocalTimes(why.answer, zone))}.`}</p>;
}
