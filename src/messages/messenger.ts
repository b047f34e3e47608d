/**
 * Sends each notification to the recipients that the rules select.
 *
 *   notification ─► recipientsOf (`rules.ts`) ─► one lane each (`lanes.ts`) ─► receivers/ or email
 *                                                      └─► failed recipients, with reasons
 */
import type { Clock } from '../base/time.ts';
import { Lanes } from './lanes.ts';
import {
  htmlLetter,
  type Letter,
  type LetterSender,
  noticeLetter,
  plainLetter,
  testLetter,
  writeLetter,
} from './letter.ts';
import { patientMail } from './mail-attempts.ts';
import type { Failure, Message, Messenger, Undelivered } from './message.ts';
import { oneLine } from './plain-text.ts';
import type { Send, Tools } from './receivers/receiver.ts';
import { allRecipients, type Listener, type Rules, recipientsOf, wishesOf } from './rules.ts';
import type { MailServer, SendMail } from './system-mail.ts';
import type { Sender } from './variables.ts';
import { BY_MAIL, type Wish } from './wishes.ts';

export interface Receiver extends Listener {
  readonly send: Send;
}

/** A server's notification settings. Replaced on each SIGHUP. */
export interface Post extends Rules {
  readonly receivers: ReadonlyMap<string, Receiver>;
  /** Null if email is disabled. */
  readonly mail: MailServer | null;
  /** The key that signs requests; '' for none. */
  readonly secret: string;
  /** Has no trailing slash. */
  readonly publicUrl: string;
}

export interface MessengerOptions extends Omit<Sender, 'publicUrl'> {
  readonly clock: Clock;
  readonly tools: Omit<Tools, 'now' | 'secret'>;
  readonly sendMail: SendMail;
}

/** The result for one receiver. `error` is null on success. */
export interface Sent {
  readonly receiver: string;
  readonly error: string | null;
}

/** All emails share a lane, since they go through one SMTP server. */
const MAIL_LANE = '@';

export class MessageSender implements Pick<Messenger, 'onSubscriptions' | 'send'> {
  readonly #options: MessengerOptions;
  readonly #lanes: Lanes;
  readonly #sendMail: SendMail;
  readonly #listeners: ((wishes: readonly Wish[]) => void)[] = [];
  #post: Post;

  constructor(post: Post, options: MessengerOptions) {
    this.#post = post;
    this.#options = options;
    this.#lanes = new Lanes(options.clock);
    this.#sendMail = patientMail(options.sendMail);
  }

  get post(): Post {
    return this.#post;
  }

  /** Applies reloaded settings to later deliveries. */
  renew(post: Post): void {
    this.#post = post;
    const wishes = wishesOf(post);
    for (const tell of this.#listeners) tell(wishes);
  }

  onSubscriptions(tell: (wishes: readonly Wish[]) => void): void {
    this.#listeners.push(tell);
    tell(wishesOf(this.#post));
  }

  /** A retry uses `only`, not the current rules, so that a rule change cannot hide a failed delivery. */
  async send(message: Message, only: readonly string[] | null): Promise<readonly Undelivered[]> {
    const letter = writeLetter(message, this.#sender);
    const sent = await this.#sendTo(only ?? recipientsOf(this.#post, message), letter, this.#lanes);
    const earlier = message.mayBeRepeated ? { mayHaveIt: true as const } : {};
    return sent.flatMap(({ receiver, failure }) => (failure === null ? [] : [{ receiver, ...failure, ...earlier }]));
  }

  /** Sends a test to a job's recipients, or to all if `job` is null. It bypasses queued notifications. */
  async test(job: Message['job'] | null): Promise<readonly Sent[]> {
    const { clock } = this.#options;
    const letter = testLetter(job, clock.now(), this.#sender);
    const names = allRecipients(this.#post, job === null ? null : letter.message);
    const sent = await this.#sendTo(names, letter, new Lanes(clock));
    return sent.map(({ receiver, failure }) => ({ receiver, error: failure?.error ?? null }));
  }

  /** Sends a notice about the cluster to all human readers. Returns how many were reached. */
  async notify(title: string): Promise<number> {
    const { clock } = this.#options;
    const names = allRecipients(this.#post, null).filter(
      (name) => (this.#post.receivers.get(name) ?? BY_MAIL).readers === 'people',
    );
    const letter = noticeLetter({ title, happening: 'notice' }, clock.now(), this.#sender);
    const sent = await this.#sendTo(names, letter, this.#lanes);
    return sent.filter(({ failure }) => failure === null).length;
  }

  get #sender(): LetterSender {
    const { nodeName, zones, tools } = this.#options;
    return { nodeName, zones, cluster: tools.cluster, publicUrl: this.#post.publicUrl };
  }

  #sendTo(
    names: readonly string[],
    letter: Letter,
    lanes: Lanes,
  ): Promise<readonly { readonly receiver: string; readonly failure: Failure | null }[]> {
    return Promise.all(
      names.map(async (receiver) => {
        const lane = receiver.includes('@') ? MAIL_LANE : receiver;
        return { receiver, failure: await lanes.run(lane, (signal) => this.#sendOne(receiver, letter, signal)) };
      }),
    );
  }

  async #sendOne(name: string, letter: Letter, signal: AbortSignal): Promise<void> {
    const { receivers, mail, secret } = this.#post;
    const { clock, tools } = this.#options;
    const receiver = receivers.get(name);
    if (receiver !== undefined) return receiver.send(letter, { ...tools, secret, now: () => clock.now() }, signal);
    if (!name.includes('@')) throw new Error('the servers know no receiver of this name: see --messages-file');
    if (mail === null) throw new Error('the servers send no mails: see --mail-host');
    const subject = oneLine(`${mail.subjectPrefix}${letter.title}`);
    const own = mail.payload?.(letter.variables);
    const content = own === undefined ? { text: plainLetter(letter), html: htmlLetter(letter) } : { text: own };
    await this.#sendMail(mail, { id: letter.message.id, to: name, subject, ...content }, signal);
  }
}
