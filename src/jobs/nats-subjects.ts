/** The job field `nats_subjects`: NATS subjects whose messages trigger the job. */
import { list } from './field-kinds.ts';

const SUBJECTS_MAX = 20;
const LENGTH_MAX = 255;
const ALLOWED = `1 to ${SUBJECTS_MAX} NATS subjects, such as "orders.created, orders.*.paid, mail.>"`;
/** Prefixes reserved for cluster traffic, the API and NATS itself. */
const OWN = /^(carillon|_INBOX|_R_|\$.*)$/i;

export const natsSubjects = list({
  type: 'list of subjects',
  placeholder: '<subjects>',
  split: (text) => text.split(/[,;\s]+/),
  allowed: ALLOWED,
  read: (subjects) => faultOf(subjects) ?? subjects,
});

function faultOf(subjects: readonly string[]): string | undefined {
  if (subjects.length > SUBJECTS_MAX) return 'is not allowed';
  for (const [place, subject] of subjects.entries()) {
    if (!isSubject(subject)) return 'is not allowed';
    const [first = ''] = subject.split('.');
    if (first === '*' || first === '>')
      return `${subject} would also match messages between the servers: start with a literal token`;
    if (OWN.test(first)) return `${subject} is reserved for the cluster or for NATS`;
    const other = subjects.slice(0, place).find((one) => doMeet(one, subject));
    if (other !== undefined) return `${other} and ${subject} can match the same message, which would start two runs`;
  }
  return undefined;
}

function isSubject(text: string): boolean {
  return text.length <= LENGTH_MAX && /^[^\s.*>]+(\.([^\s.*>]+|\*))*(\.>)?$/.test(text.replace(/^[*>](?=\.|$)/, 'x'));
}

/** Whether any subject matches both patterns. */
function doMeet(left: string, right: string): boolean {
  const [words, others] = [left.split('.'), right.split('.')];
  for (let place = 0; ; place += 1) {
    const [word, other] = [words[place], others[place]];
    if (word === undefined || other === undefined) return word === other;
    if (word === '>' || other === '>') return true;
    if (word !== other && word !== '*' && other !== '*') return false;
  }
}
