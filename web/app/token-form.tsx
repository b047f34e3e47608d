/** The sign-in form. */
import { useState } from 'react';
import type { ApiError } from '../api/client.ts';
import { storedToken, storeToken } from '../api/token-store.ts';
import { capitalize } from '../format/text.ts';

export function TokenForm({ refusal }: { readonly refusal: ApiError }) {
  const [text, setText] = useState('');
  const token = tokenIn(text);
  const isInvalid = text.trim() !== '' && !/^[!-~]+$/.test(token);
  return (
    <form
      className="card token"
      onSubmit={(event) => {
        event.preventDefault();
        storeToken(token);
      }}
    >
      <h1>Sign in</h1>
      <p className="soft">
        Paste your token. This browser keeps it until you sign out. An admin can create one with{' '}
        <code>carillon token create</code>.
      </p>
      <label>
        Token
        <input type="password" autoComplete="off" value={text} onChange={({ target }) => setText(target.value)} />
      </label>
      {isInvalid && (
        <p className="fault">A token contains only ASCII letters, digits and punctuation, with no spaces.</p>
      )}
      {storedToken() !== null && text === '' && (
        <p className="fault" role="alert">
          {capitalize(whyRefused(refusal))}.
        </p>
      )}
      <button type="submit" className="main" disabled={token === '' || isInvalid}>
        Sign in
      </button>
    </form>
  );
}

/** The server's own messages add advice for API clients. */
function whyRefused({ reason, message }: ApiError): string {
  if (reason === 'token-wrong') return 'invalid token';
  if (reason === 'token-expired') return 'the token has expired';
  return reason === 'token-unknown' ? 'this cluster does not know the token, which may have been revoked' : message;
}

/** Also accepts a pasted `Authorization` header or a quoted token. */
function tokenIn(text: string): string {
  return text
    .trim()
    .replace(/^(authorization:\s*)?(bearer\s+)?/i, '')
    .replace(/^(["'])(.*)\1$/, '$2');
}
