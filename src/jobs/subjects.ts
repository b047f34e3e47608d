/** Compares NATS subjects. */

/** Whether every subject that `subject` matches also matches `pattern`. Both may contain NATS wildcards. */
export function isSubjectWithin(subject: string, pattern: string): boolean {
  const [words, allowed] = [subject.split('.'), pattern.split('.')];
  for (const [index, wanted] of allowed.entries()) {
    const word = words[index];
    if (word === undefined) return false;
    if (wanted === '>') return true;
    if (word === '>' || (wanted !== '*' && word !== wanted)) return false;
  }
  return words.length === allowed.length;
}

export function subjectsOverlap(left: string, right: string): boolean {
  const [tokens, others] = [left.split('.'), right.split('.')];
  for (let index = 0; ; index += 1) {
    const [word, other] = [tokens[index], others[index]];
    if (word === undefined || other === undefined) return word === other;
    if (word === '>' || other === '>') return true;
    if (word !== other && word !== '*' && other !== '*') return false;
  }
}
