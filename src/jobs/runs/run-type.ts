/** A run's type names the kind of work that it is, so that one queue can carry several kinds. */

export const RUN_TYPE_PATTERN = '[A-Za-z0-9_.:/-]{1,128}';
export const RUN_TYPE_SYNTAX = '1 to 128 letters, digits and _ . : / -';

const RUN_TYPE = new RegExp(`^${RUN_TYPE_PATTERN}$`);

export function isRunType(text: unknown): text is string {
  return typeof text === 'string' && RUN_TYPE.test(text);
}
