/** Shows the server's explanation of what triggers a job and why it is not running. */
import type { Why } from '../../src/api/job-schemas.ts';
import { encodeSegment } from '../api/client.ts';
import { useApi } from '../api/queries.ts';

import { capitalize, withLocalTimes } from '../format/text.ts';

export function WhyNow({ job, zone }: { readonly job: string; readonly zone: string }) {
  const why = useApi<Why>(`/v1/jobs/${encodeSegment(job)}/why`).data?.body;
  return <p className="soft">{why === undefined ? 'Loading …' : `${capitalize(withLocalTimes(why.answer, zone))}.`}</p>;
}
