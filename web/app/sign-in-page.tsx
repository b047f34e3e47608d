/** Shown in place of any page while the server asks for authentication. */
import { type ReactNode, useState } from 'react';
import type { SignInMethods } from '../../src/api/sign-in/schemas.ts';
import { ApiError } from '../api/client.ts';
import { useApi } from '../api/queries.ts';
import { signInFailure, startSignIn } from '../api/sign-in.ts';
import { storedToken, storeToken } from '../api/token-store.ts';
import { capitalize } from '../format/text.ts';

export function SignInPage({ refusal }: { readonly refusal: ApiError }): ReactNode {
  const methods = useApi<SignInMethods>('/v1/sign-in', false);
  const [failure, setFailure] = useState(signInFailure);
  const [isStarting, setIsStarting] = useState(false);
  if (methods.isPending) return null;
  const oidc = methods.data?.body.oidc ?? null;
  const problem = failure ?? (storedToken() === null && refusal.reason === 'token-missing' ? undefined : refusal);
  const hasNoRole = problem instanceof ApiError && problem.reason === 'no-role';
  return (
    <div className="card token">
      <h1>{hasNoRole ? 'No access' : 'Sign in'}</h1>
      {problem !== undefined && (
        <p className="fault" role="alert">
          {whyRefused(problem)}.
        </p>
      )}
      {oidc !== null && (
        <button
          type="button"
          className="main"
          disabled={isStarting}
          onClick={() => {
            setIsStarting(true);
            void startSignIn(oidc)
              .catch(setFailure)
              .finally(() => setIsStarting(false));
          }}
        >
          Sign in with {new URL(oidc.issuer).host}
        </button>
      )}
      <TokenForm isOnly={oidc === null} onSubmit={() => setFailure(undefined)} />
    </div>
  );
}

function TokenForm({ isOnly, onSubmit }: { readonly isOnly: boolean; readonly onSubmit: () => void }): ReactNode {
  const [text, setText] = useState('');
  const token = tokenIn(text);
  const isInvalid = text.trim() !== '' && !/^[!-~]+$/.test(token);
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        onSubmit();
        storeToken(token);
      }}
    >
      <p className="soft">
        {isOnly ? 'Paste your token.' : 'Or paste a token.'} This browser keeps it until you sign out. An admin can
        create one with <code>carillon token create</code>.
      </p>
      <label>
        Token
        <input type="password" autoComplete="off" value={text} onChange={({ target }) => setText(target.value)} />
      </label>
      {isInvalid && (
        <p className="fault">A token contains only ASCII letters, digits and punctuation, with no spaces.</p>
      )}
      <button type="submit" className={isOnly ? 'main' : ''} disabled={token === '' || isInvalid}>
        {isOnly ? 'Sign in' : 'Use token'}
      </button>
    </form>
  );
}

/** The server's own messages add advice for API clients. */
const REASONS: Readonly<Record<string, string>> = {
  'token-wrong': 'Invalid token',
  'token-expired': 'The token has expired',
  'token-unknown': 'This cluster does not know the token, which may have been revoked',
  'session-expired': 'Your session has expired',
  'session-ended': 'Your session was ended',
};

function whyRefused(error: Error): string {
  const reason = error instanceof ApiError ? error.reason : undefined;
  // This message starts with the user's name.
  return reason === 'no-role' ? error.message : (REASONS[reason ?? ''] ?? capitalize(error.message));
}

/** Also accepts a pasted `Authorization` header or a quoted token. */
function tokenIn(text: string): string {
  return text
    .trim()
    .replace(/^(authorization:\s*)?(bearer\s+)?/i, '')
    .replace(/^(["'])(.*)\1$/, '$2');
}
