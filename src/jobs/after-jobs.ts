/** The job field `after`: the jobs that this one depends on, and the outcome required of each. */
import { list } from './field-kinds.ts';

/** The outcomes that a job can require of a parent. A missed or cancelled run satisfies none of them. */
export const ENDS = ['succeeded', 'failed', 'ended'] as const;
export type End = (typeof ENDS)[number];

interface Parent {
  readonly name: string;
  readonly end: End;
}

const PARENTS_MAX = 50;
const WORDS: Readonly<Record<string, End>> = {
  ...{ succeeded: 'succeeded', success: 'succeeded', succeeds: 'succeeded', ok: 'succeeded' },
  ...{ failed: 'failed', failure: 'failed', fails: 'failed' },
  ...{ ended: 'ended', ends: 'ended', end: 'ended', finished: 'ended', done: 'ended' },
};
const ALLOWED = `1 to ${PARENTS_MAX} job names, each optionally followed by ${ENDS.join(', ')}, such as "extract, load failed"`;

export const after = list({
  type: 'list of jobs',
  placeholder: '<jobs>',
  split: (text) => text.split(/[,;\n]/).map((part) => part.trim()),
  allowed: ALLOWED,
  read(texts) {
    const parents = texts.map(read).filter((parent) => parent !== undefined);
    if (parents.length < texts.length || parents.length > PARENTS_MAX) return 'is not allowed';
    const isTwice = new Set(parents.map(({ name }) => name)).size < parents.length;
    return isTwice ? 'lists a job twice' : parents.map(written);
  },
});

function read(text: string): Parent | undefined {
  const [name = '', word = 'succeeded', ...rest] = text.split(/\s+/);
  const end = Object.hasOwn(WORDS, word.toLowerCase()) ? WORDS[word.toLowerCase()] : undefined;
  return rest.length > 0 || end === undefined || name === '' ? undefined : { name, end };
}

function written({ name, end }: Parent): string {
  return end === 'succeeded' ? name : `${name} ${end}`;
}
