/**
 * Suggests the known name closest to an unknown one: `schedule` for `shedule`, `owner_email` for `ownerEmail`. Returns
 * undefined if none is close.
 */
export function nearestName(name: string, known: readonly string[]): string | undefined {
  if (name.length > LENGTH_MAX) return undefined;
  const plain = normalizeName(name);
  let fewest = editsMax(plain.length) + 1;
  let nearest: string | undefined;
  for (const candidate of known) {
    const whole = normalizeName(candidate);
    const edits = isAbbreviationOf(plain, whole) ? 1 : editDistance(plain, whole);
    if (edits >= fewest) continue;
    fewest = edits;
    nearest = candidate;
  }
  return nearest;
}

/** Returns the name, followed by "did you mean …?" if there is a suggestion. */
export function withNearestName(name: string, known: readonly string[]): string {
  const nearest = nearestName(name, known);
  return nearest === undefined ? name : `${name} (did you mean ${nearest}?)`;
}

/** Longer names get no suggestion: no known name is that long, and the comparison takes quadratic time. */
const LENGTH_MAX = 40;

/** The largest edit distance that counts as a typo. A higher limit would suggest `command` for `comment`. */
function editsMax(length: number): number {
  if (length < 3) return 0;
  return length < 8 ? 1 : 2;
}

export function normalizeName(name: string): string {
  return name.toLowerCase().replace(/[-_ ]/g, '');
}

/** Recognises abbreviations such as `cmd` for `command`: no vowels, and the same first and last letter. */
function isAbbreviationOf(short: string, whole: string): boolean {
  if (!/^[^aeiou]{3,}$/.test(short) || short[0] !== whole[0] || short.at(-1) !== whole.at(-1)) return false;
  let at = 0;
  for (const letter of whole) if (letter === short[at]) at += 1;
  return at === short.length;
}

/** The edit distance, counting insertions, deletions, substitutions and adjacent transpositions. */
function editDistance(left: string, right: string): number {
  let beforeLast: readonly number[] = [];
  let last: readonly number[] = Array.from({ length: right.length + 1 }, (_unused, column) => column);
  for (let row = 1; row <= left.length; row += 1) {
    const edits = [row];
    for (let column = 1; column <= right.length; column += 1) {
      const isSame = left[row - 1] === right[column - 1];
      const isSwapped = left[row - 1] === right[column - 2] && left[row - 2] === right[column - 1];
      edits[column] = Math.min(
        at(last, column) + 1,
        at(edits, column - 1) + 1,
        at(last, column - 1) + (isSame ? 0 : 1),
        isSwapped ? at(beforeLast, column - 2) + 1 : Number.POSITIVE_INFINITY,
      );
    }
    [beforeLast, last] = [last, edits];
  }
  return at(last, right.length);
}

function at(row: readonly number[], column: number): number {
  return row[column] ?? Number.POSITIVE_INFINITY;
}
