/** Formats the parts of row keys. */

const LONE_SURROGATE = /\p{Surrogate}/gu;
const UNRESERVED = /^[\w.-]*$/;

/** Replaces lone surrogates, on which `encodeURIComponent` throws. No job has such a name. */
export function escaped(name: string): string {
  return UNRESERVED.test(name) ? name : encodeURIComponent(name.replace(LONE_SURROGATE, '\ufffd'));
}

/** Zero-pads a number so that lexicographic order equals numeric order. */
export function padded(value: number, width: number): string {
  return String(value).padStart(width, '0');
}
