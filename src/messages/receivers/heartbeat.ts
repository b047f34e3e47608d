/** The cluster's own heartbeat: a URL whose monitor raises an alarm when the pings stop. */
import { REQUEST_OPTIONS } from '../../jobs/options/templates.ts';
import { receiverKind } from './receiver.ts';

export const HEARTBEAT = receiverKind({
  does: 'requests a URL to show that the cluster has a working leader',
  readers: 'programs',
  happenings: [],
  options: { url: REQUEST_OPTIONS.url, headers: REQUEST_OPTIONS.headers },
  async send({ url, headers }, { variables }, { post }, signal) {
    await post({ method: 'GET', url: url(variables), headers, body: '' }, signal);
  },
});
