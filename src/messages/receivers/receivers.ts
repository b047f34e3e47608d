/** The receiver types (notification channels) that the rules file can use. */

import { HAPPENINGS, type Happening, PROBLEM_EVENTS } from '../../jobs/happening.ts';
import { text } from '../../jobs/options/option.ts';
import { REQUEST_OPTIONS, urlTemplate } from '../../jobs/options/templates.ts';
import { slackDescription, slackReport } from '../incidents/slack-report.ts';
import { asSlackText, escapeMarkup } from '../plain-text.ts';
import { type RenderedNotification, renderEvent } from '../render.ts';
import { signedPost } from '../webhook-signature.ts';
import { CRONITOR, HEALTHCHECKS } from './heartbeat-monitors.ts';
import { type ReceiverKind, receiverKind } from './receiver.ts';

/** Slack splits longer messages, even inside a code block. Discord rejects them. */
const CHARACTERS_MAX = { slack: 4_000, discord: 2_000 };

export const SLACK = receiverKind({
  does: 'posts to Slack, or to a Slack-compatible service such as Mattermost, Rocket.Chat or Discord (`/slack`)',
  readers: 'people',
  happenings: PROBLEM_EVENTS,
  options: { url: urlTemplate({ meaning: 'the URL of the incoming webhook' }) },
  async send({ url }, rendered, { post }, signal) {
    const address = url(rendered.variables);
    const charactersMax = CHARACTERS_MAX[/(^|\.)discord(app)?\.com$/.test(address.hostname) ? 'discord' : 'slack'];
    const body = JSON.stringify({ text: slackText(rendered, charactersMax) });
    await post({ method: 'POST', url: address, headers: [['Content-Type', 'application/json']], body }, signal);
  },
});

function slackText(rendered: RenderedNotification, charactersMax: number): string {
  const { title, description, facts, output, variables, report } = rendered;
  if (report !== undefined) return slackReport(report, charactersMax);
  const lines = facts.map(([name, value]) => `${name}: ${asSlackText(value)}`);
  if (description) lines.push(slackDescription(description));
  const head = [`*<${variables.Link}|${asSlackText(title)}>*`, ...lines].join('\n');
  if (output === '') return head;
  const [open, close] = ['\n```\n', '\n```'];
  // A fence inside the output would end the block.
  const shown = escapeMarkup(output.replaceAll('```', "'''"));
  const excess = head.length + open.length + shown.length + close.length - charactersMax;
  // Truncation may have split an entity such as `&amp;`.
  const end = excess > 0 ? shown.slice(excess).replace(/^[a-z]{0,3};/, '') : shown;
  return `${head}${open}${end}${close}`;
}

const NATS_EVENT = receiverKind({
  does: 'publishes the event as JSON on `carillon.<cluster>.events.job.<happening>`',
  readers: 'programs',
  happenings: (Object.keys(HAPPENINGS) as Happening[]).filter(
    (happening) => !['attention', 'problem', 'resolved', 'incident'].includes(happening),
  ),
  options: {},
  send: (_options, rendered, { publish, cluster }, signal) =>
    publish(
      // An incident can list the jobs of several teams, and scoped tokens get no cluster events.
      `carillon.${cluster}.events.${rendered.message.cluster || rendered.report ? 'cluster' : 'job'}.${rendered.variables.Happening}`,
      JSON.stringify(renderEvent(rendered)),
      signal,
    ),
});

export const WEBHOOK = receiverKind({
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
