/** Reads from TAP output whether a test noticed a bug. */

/** They report that the chaos run was incomplete, not that a promise was broken. */
const INCONCLUSIVE_RULES = ['coverage', 'aborted'];

export function hasPassed(output: string, title: string): boolean {
  const results = resultsOf(output, title);
  return results.length > 0 && results.every((result) => result.startsWith('ok') && !/^.* # SKIP/.test(result));
}

/** Returns the first line of the message. Other errors do not count: a busy machine or a broken patch can cause them. */
export function failedAssertion(output: string, title: string): string | undefined {
  const failure = resultsOf(output, title).find((result) => result.startsWith('not ok') && result.includes("code: 'ERR_ASSERTION'"));
  return /^ {2}error: (?:\|-\s+)?(.*)/m.exec(failure ?? '')?.[1];
}

export function violatedRules(output: string): readonly string[] {
  const rules = [...output.matchAll(/VIOLATION {2}([^:\n]+):/g)].map(([, rule = '']) => rule);
  return [...new Set(rules)].filter((rule) => !INCONCLUSIVE_RULES.includes(rule));
}

function resultsOf(output: string, title: string): readonly string[] {
  return [...output.matchAll(/^(?:not )?ok \d+ - (.*)(?:\n .*)*/gm)].filter((match) => match[1]?.startsWith(title)).map(([result]) => result);
}
