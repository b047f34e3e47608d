/**
 * Many programs end with a summary, such as `exiting now`, after the line that explains their failure. This finds that
 * line.
 */

export const ERROR_WORDS = /error|exception|fatal|fail|panic|denied|refused|cannot|timed? ?out/i;

/** The usual words for the reason of a failure. */
const REASON =
  /\bno (?:such|space|route)\b|\bnot (?:found|permitted|allowed|supported|an?)\b|\b(?:does|is) ?n[o']t (?!recoverable)|n[o']t (?:find|locate|resolve|connect)\b|denied|refused|rejected|timed? ?out|unreachable|reset by peer|broken pipe|read-only|out of memory|too many|exceeded|(?:has|is|token) expired|missing|invalid|unknown|undefined|unexpected|unrecogni[sz]ed|unauthori[sz]ed|forbidden|already (?:exists|in use)|syntax error|(?:verification|authentication) failed|(?:error|status|HTTP):? [45]\d\d\b/i;
const SYSTEM_ERROR = /\bE(?:CONN[A-Z]+|NO[A-Z]{3,}|ACCES|PERM|PIPE|AI_AGAIN|[A-Z]+UNREACH)\b/;
const WARNING = /\b(?:warn|warning|notice|info|debug)\b/i;

/** The program's name and the severity, as in `tar: `, `npm error ` and `[ERROR] `. */
const LABEL = /^(?:[\w./-]+: |(?:[\w-]+ )?\[?error\b\]?:? ?)/i;
/** A line that has only these words and numbers says that something failed, but not what or why. */
const GENERIC_WORDS = new Set(
  `a abort aborted aborting after an and backup build code command completed due during encountered error errors
  execution exit exited exiting fail failed failure fatal finished found halted has in is job non not now occurred
  one passed process recoverable returned run script some status stopped task terminated the there to total warning
  warnings was were with zero`.split(/\s+/),
);
const ADVICE =
  /^(?:\[help |hint:|usage:|for (?:more|further) |to see |see |try |re-?run |run (?:with |['"`])|a complete log )/i;
/** A line that counts errors, or speaks of them in the plural without listing them, reports none itself. */
const TALLY =
  /(?<!\S)(?:errors|failures)(?:[ ,!]|\.?$|[:=] ?\d)|\bfailed=\d|[,:;] +\d+ (?:failed|failure|error)(?:[,;]|\.?$)/i;
const COUNTER = /\b\w+=\d+/g;
const BACK_REFERENCE = /\b(?:previous|earlier|above) error|\b(?:see|errors?) above\b/i;
/** Marks a position in the excerpt of source code on the line before it. */
const POINTER = /^[\s|~]*\^/;
const PATH = /(?<!\S)[^\s/]*\/\S*/g;
/** An action that failed, without a reason after it, or an exit status. */
const CONSEQUENCE =
  /\b(?:failed to|unable to|could not) [^:]{0,200}$|\b(?:failed|aborted(?: at [^:]{0,200})?)[.!]?$|(?:exit (?:code|status):?|exited with(?: code| status)?|\(code) \d/i;

/**
 * `lines[at]` is the last line that mentions an error. It stays unless it is a summary, or a consequence of the errors
 * just before it.
 */
export function explainingLine(lines: readonly string[], at: number): string {
  const isSummaryAt = (index: number): boolean => isSummary(lines[index] ?? '') || POINTER.test(lines[index + 1] ?? '');
  const isSpecific = (line: string, index: number): boolean => reportsError(line) && !isSummaryAt(index);
  const line = lines[at] ?? '';
  if (!isSummaryAt(at) && !isConsequence(line)) return line;
  // Progress reports use the words of reasons too, so a line without error words needs a subject or an error next to it.
  const isCause = (other: string, index: number): boolean =>
    isSpecific(other, index) &&
    (other.includes(': ') || ERROR_WORDS.test(lines.slice(Math.max(0, index - 1), index + 2).join()));
  const end = isSummaryAt(at) ? lines.findLastIndex(isCause) : at;
  const start = lines.findLastIndex((other, index) => index < end && !reportsError(other)) + 1;
  const block = lines.filter((other, index) => index >= start && index <= end && isSpecific(other, index));
  return block.find(hasReason) ?? (isSummaryAt(at) ? block[0] : undefined) ?? line;
}

export function isConsequence(line: string): boolean {
  const isErrorInPath = ERROR_WORDS.test(line) && !ERROR_WORDS.test(line.replace(PATH, ''));
  return (CONSEQUENCE.test(line) || isErrorInPath) && !hasReason(line);
}

export function isSummary(line: string): boolean {
  if (POINTER.test(line) || BACK_REFERENCE.test(line)) return true;
  if (hasReason(line.replace(COUNTER, ''))) return false;
  const text = line.replace(LABEL, '');
  const words = text.toLowerCase().match(/(?<![a-z\u00c0-\uffff\d])[a-z\u00c0-\uffff]+/g) ?? [];
  return TALLY.test(line) || ADVICE.test(line) || ADVICE.test(text) || words.every((word) => GENERIC_WORDS.has(word));
}

function hasReason(line: string): boolean {
  return REASON.test(line) || SYSTEM_ERROR.test(line);
}

function reportsError(line: string): boolean {
  return (ERROR_WORDS.test(line) || hasReason(line)) && !WARNING.test(line);
}
