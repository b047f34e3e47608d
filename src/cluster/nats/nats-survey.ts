/**
 * A survey asks all nodes for a report, on demand, so it costs nothing while no operator is asking. Questions and
 * replies are signed like discovery messages.
 *
 *     server ── alive.survey ──► every node ── alive.survey.reply.<server> ──► server
 */
import type { Clock } from '../../base/clock.ts';
import { agentSubject, senderOf } from '../agents/agent-subjects.ts';
import { decodeDiscoveryMessage, encodeDiscoveryMessage, type LocalParticipant } from '../discovery/discovery.ts';
import { decodeFrame, encodeFrame } from '../transport/json-frame.ts';
import type { NatsConnection } from './nats-connection.ts';
import { Subjects } from './nats-transport.ts';

export type SurveyTopic = 'survey' | 'problems';

export interface SurveyOptions {
  readonly connection: Pick<NatsConnection, 'publish' | 'subscribe'>;
  readonly clusterName: string;
  readonly speaker: LocalParticipant;
  /** See `NatsTransportOptions`. */
  readonly hearsAgents?: boolean;
  /** Only nodes with the same topic reply. Default: `survey`. */
  readonly topic?: SurveyTopic | undefined;
  readonly clock: Clock;
  /** Returns a new random ID. */
  readonly mint: () => string;
  /** Returns this node's report as plain data, well within `SURVEY_MS`. Never rejects. */
  readonly report: (attachment?: unknown) => Promise<unknown>;
}

export interface SurveyReply {
  /** Not validated. */
  readonly report: unknown;
  /** How far the node's clock is ahead of this one. */
  readonly aheadMs: number;
  /** The most by which `aheadMs` can be wrong: half the time that the two messages took. */
  readonly errorMs: number;
}

/**
 * Resolves with the replies by node ID, once all of the given nodes have replied or `SURVEY_MS` have passed. The other
 * nodes' `report` receives the `attachment`, which must be plain data.
 */
export type Survey = (nodes: readonly string[], attachment?: unknown) => Promise<ReadonlyMap<string, SurveyReply>>;

const SURVEY_MS = 4_000;

/** Answers surveys until the connection is closed, and returns a function that starts one. */
export function openSurvey(options: SurveyOptions): Survey {
  const { connection, clusterName, speaker, hearsAgents = false, clock, mint, report } = options;
  // The subjects are below `alive`, where clients may not publish.
  const subject = `${new Subjects(clusterName).of('alive', '')}.${options.topic ?? 'survey'}`;
  const send = (to: string, message: { readonly type: string } & Fields): void =>
    connection.publish(to, encodeDiscoveryMessage(speaker, encodeFrame(message)));
  const ofAgents = agentSubject(clusterName, '*', `survey.${speaker.nodeId}`);
  const replySubject = (server: string): string =>
    speaker.hasIdentity === true
      ? agentSubject(clusterName, speaker.nodeId, `survey.${server}`)
      : `${subject}.reply.${server}`;
  const listen = (on: string, type: string, listener: (from: string, fields: Fields) => void): (() => void) =>
    connection.subscribe(on, (message) => {
      const agent = on === ofAgents ? senderOf(message.subject) : undefined;
      const heard = decodeDiscoveryMessage(speaker, message.data, agent);
      if (heard.type === 'refused' || heard.word.from === speaker.nodeId) return;
      const fields: Fields = Object(decodeFrame(heard.word.body));
      if (fields['type'] === type) listener(heard.word.from, fields);
    });

  listen(subject, 'survey', (from, { id, attachment }) => {
    const [wallMs, startMs] = [clock.now(), clock.monotonic()];
    void report(attachment).then((own) =>
      send(replySubject(from), { type: 'reply', id, wallMs, tookMs: clock.monotonic() - startMs, report: own }),
    );
  });

  return (nodes, attachment) =>
    new Promise((resolve) => {
      const replies = new Map<string, SurveyReply>();
      const missing = new Set(nodes);
      if (missing.size === 0) return resolve(replies);
      const id = mint();
      const [askedMs, startMs] = [clock.now(), clock.monotonic()];
      const finish = (): void => {
        timer.cancel();
        for (const unsubscribe of subscriptions) unsubscribe();
        resolve(replies);
      };
      const timer = clock.after(SURVEY_MS, finish);
      const onReply = (from: string, fields: Fields): void => {
        const { wallMs, tookMs } = fields;
        if (fields['id'] !== id || typeof wallMs !== 'number' || typeof tookMs !== 'number') return;
        if (!missing.delete(from)) return;
        const errorMs = Math.max(0, clock.monotonic() - startMs - tookMs) / 2;
        replies.set(from, { report: fields['report'], aheadMs: wallMs - askedMs - errorMs, errorMs });
        if (missing.size === 0) finish();
      };
      const replySubjects = [replySubject(speaker.nodeId), ...(hearsAgents ? [ofAgents] : [])];
      const subscriptions = replySubjects.map((on) => listen(on, 'reply', onReply));
      send(subject, { type: 'survey', id, attachment });
    });
}

type Fields = Readonly<Record<string, unknown>>;
