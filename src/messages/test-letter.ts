import { type Letter, type LetterSender, writeLetter } from './letter.ts';
import type { Message } from './message.ts';

/** The event type that templates and JSON events show for a test. */
export const TEST = 'test';

/** A test refers to no run, so that heartbeat monitors do not count it as one. */
export function testLetter(job: Message['job'] | null, atMs: number, sender: LetterSender): Letter {
  const title = job === null ? 'A test of messages' : `A test of the messages about ${job.name}`;
  return noticeLetter({ title, happening: TEST, job }, atMs, sender);
}

/** Renders a notice that concerns no run. Its event type appears only in templates and JSON events. */
export function noticeLetter(
  notice: { readonly title: string; readonly happening: string; readonly job?: Message['job'] | null },
  atMs: number,
  sender: LetterSender,
): Letter {
  const { title, happening, job = null } = notice;
  const message: Message = {
    id: `${happening}-${atMs}`,
    happening: 'summary',
    atMs,
    mayBeRepeated: false,
    job: job ?? { ...NO_JOB, name: happening === TEST ? TEST : sender.cluster },
    nominalMs: null,
    run: null,
    reason: '',
    failures: 0,
    lastSuccessMs: null,
    heldBack: 0,
  };
  const letter = writeLetter(message, sender);
  const link = happening === TEST ? {} : { Link: sender.publicUrl };
  return { ...letter, title, variables: { ...letter.variables, ...link, Title: title, Happening: happening } };
}

const NO_JOB: Message['job'] = {
  name: TEST,
  displayName: '',
  owner: '',
  ownerEmail: '',
  labels: {},
  zone: 'UTC',
  nextMs: null,
  notify: null,
};
