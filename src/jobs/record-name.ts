/** The syntax of token names and secret names. */
export const RECORD_NAME_PATTERN = '[A-Za-z0-9][A-Za-z0-9_.-]{0,62}';
export const RECORD_NAME = 'letters, digits, _, - and . after a letter or digit; at most 63';
