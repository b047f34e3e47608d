/** Recognises variables, options, flags and headers that hold a secret by their names. */

/**
 * Matches `API_KEY`, `DBPASS`, `saslPassword` and `X-Auth-Token`, but not `key`, `passwordFile`, `PWD` or `COMPASS`.
 */
export function isSecretName(name: string): boolean {
  const words =
    name
      .replace(/([a-z0-9])([A-Z])/g, '$1 $2')
      .toLowerCase()
      .match(/[a-z]+/g) ?? [];
  const last = words.at(-1) ?? '';
  const isBehind = words.length > 1 && BEHIND.has(last);
  return isBehind || ALONE.test(words.join('')) || (SHORT.test(last) && !OTHERS.test(last));
}

/** A boolean value, as in `USE_AUTH=true`, is not a secret. */
export const SWITCH = /^\s*(?:true|false|yes|no|on|off)\s*$/i;

const ALONE =
  /(passwords?|passwd|passwort|kennwort|passphrase|passcode|passkey|secret|token|credentials?|creds|authorization|cookie|jwt|(api|access|secret|private|master)key)$/;
const BEHIND: ReadonlySet<string> = new Set(['key', 'pass', 'pwd', 'auth']);
const SHORT = /(pass|pwd|pw)$/;
/** False positives: the shell's working directory, and ordinary words that end in "pass". */
const OTHERS = /^(old)?pwd$|(com|by|tres|sur|over|under|low|high|band|all|first|second|last|single|multi|one|two)pass$/;
