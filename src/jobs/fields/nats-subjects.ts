/** The job field `nats_subjects`: NATS subjects whose messages trigger the job. */
import { list } from '../values/field-types.ts';

const SUBJECTS_MAX = 20;
const LENGTH_MAX = 255;
const ALLOWED = `1 to ${SUBJECTS_MAX} NATS subjects, such as "orders.created, orders.*.paid, mail.>"`;
/** Prefixes reserved for cluster traffic, the API and NATS itself. */
const RESERVED_PREFIX = /^(carillon|_INBOX|_R_|\$.*)$/i;

export const natsSubjects = list({
  type: 'list of subjects',
  placeholder: '<subjects>',
  split: (text) => text.split(/[,;\s]+/),
  allowed: ALLOWED,
  read: (subjects) => findProblem(subjects) ?? subjects,
});

function findProblem(subjects: readonly string[]): string | undefined {
  if (subjects.length > SUBJECTS_MAX) return 'is not allowed';
  for (const [index, subject] of subjects.entries()) {
    if (!isSubject(subject)) return 'is not allowed';
    const [first = ''] = subject.split('.');
    if (first === '*' || first === '>')
      return `${subject} would also match messages between the servers: start with a literal token`;
    if (RESERVED_PREFIX.test(first)) return `${subject} is reserved for the cluster or for NATS`;
    const other = subjects.slice(0, index).find((one) => subjectsOverlap(one, subject));
    if (other !== undefined) return `${other} and ${subject} can match the same message, which would start two runs`;
  }
  return undefined;
}

function isSubject(text: string): boolean {
  return text.length <= LENGTH_MAX && /^[^\s.*>]+(\.([^\s.*>]+|\*))*(\.>)?$/.test(text.replace(/^[*>](?=\.|$)/, 'x'));
}

/** Whether any subject matches both patterns. */
function subjectsOverlap(left: string, right: string): boolean {
  const [tokens, others] = [left.split('.'), right.split('.')];
  for (let index = 0; ; index += 1) {
    const [word, other] = [tokens[index], others[index]];
    if (word === undefined || other === undefined) return word === other;
    if (word === '>' || other === '>') return true;
    if (word !== other && word !== '*' && other !== '*') return false;
  }
}
