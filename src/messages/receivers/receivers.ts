import { HAPPENINGS, type Happening } from '../../jobs/happening.ts';
import { text } from '../../jobs/options/option.ts';
import { REQUEST_OPTIONS } from '../../jobs/options/templates.ts';
import { renderEvent } from '../render.ts';
import { PROBLEM_EVENTS } from '../subscriptions.ts';
import { signedPost } from '../webhook-signature.ts';
import { CRONITOR, HEALTHCHECKS } from './heartbeat-monitors.ts';
import { type ReceiverKind, receiverKind } from './receiver.ts';
import { SLACK } from './slack.ts';

const NATS_EVENT = receiverKind({
  does: 'publishes the event as JSON on `carillon.<cluster>.events.job.<happening>`',
  readers: 'programs',
  happenings: Object.keys(HAPPENINGS) as Happening[],
  options: {},
  send: (_options, rendered, { publish, cluster }, signal) =>
    publish(
      `carillon.${cluster}.events.job.${rendered.variables.Happening}`,
      JSON.stringify(renderEvent(rendered)),
      signal,
    ),
});

const WEBHOOK = receiverKind({
  does: 'sends an HTTP request',
  readers: 'programs',
  happenings: PROBLEM_EVENTS,
  options: {
    ...REQUEST_OPTIONS,
    secret: text({ meaning: 'the signing key', standard: 'that of `--webhook-secret-file`' }),
  },
  async send({ secret, ...request }, rendered, tools, signal) {
    const event = () => JSON.stringify(renderEvent(rendered));
    const signed = { id: rendered.message.id, atMs: tools.now(), secret: secret || tools.secret };
    await tools.post(signedPost(request, rendered.variables, event, signed), signal);
  },
});

/** By `type` in the rules file. Email has no entry, because rules list addresses directly. */
export const RECEIVERS: Readonly<Record<string, ReceiverKind>> = {
  slack: SLACK,
  webhook: WEBHOOK,
  nats: NATS_EVENT,
  healthchecks: HEALTHCHECKS,
  cronitor: CRONITOR,
};
