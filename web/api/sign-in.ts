/**
 * The browser's side of an OpenID Connect sign-in. The flow's secret and the page to return to wait in this tab's session
 * storage, so a response that another site sends here signs nobody in, and no URL controls where the user ends up.
 */
import type { NewSession, SignInFlow, SignInMethods } from '../../src/api/sign-in/schemas.ts';
import { showServerToast } from '../components/toast.ts';
import { ApiError, fetchJson } from './client.ts';
import { ROOT } from './root.ts';
import { authEvents, storedToken, storeToken } from './token-store.ts';

const KEY = `carillon-sign-in ${ROOT.pathname}`;
const RESPONSE = '#signed-in?';
const START = '#sign-in';

interface Pending extends Pick<SignInFlow, 'flow'> {
  readonly page: string;
}

/** Leaves for the provider. `group` selects which of the user's groups gives the role. */
export async function startSignIn({ url }: NonNullable<SignInMethods['oidc']>, group?: string): Promise<void> {
  // The provider returns to `public-url`, whose storage another address of the cluster does not share.
  if (`${url}/` !== ROOT.href)
    location.assign(`${url}/${location.pathname.slice(ROOT.pathname.length)}${location.search}${START}`);
  else await leaveForProvider(group);
}

async function leaveForProvider(group?: string): Promise<void> {
  const { body } = await fetchJson<SignInFlow>('/v1/sign-in/start', { method: 'POST', body: { group } });
  const pending: Pending = { flow: body.flow, page: location.href };
  sessionStorage.setItem(KEY, JSON.stringify(pending));
  location.assign(body.url);
}

let failure: Error | undefined;
authEvents.addEventListener('changed', () => {
  failure = undefined;
});

/** Why the sign-in with which this page was loaded failed. */
export function signInFailure(): Error | undefined {
  return failure;
}

/** Continues a sign-in that is in the address. Call it before the first request. Never rejects. */
export async function resumeSignIn(): Promise<void> {
  const { hash, pathname, search } = location;
  if (hash !== START && !hash.startsWith(RESPONSE)) return;
  history.replaceState(null, '', pathname + search);
  try {
    if (hash !== START) await finishSignIn(hash.slice(RESPONSE.length));
    else if (storedToken() === null) await leaveForProvider();
  } catch (error) {
    failure = error as Error;
    // The sign-in page is not shown while an earlier session still works.
    if (storedToken() !== null) showServerToast(failure.message);
  }
}

async function finishSignIn(response: string): Promise<void> {
  const pending = JSON.parse(sessionStorage.getItem(KEY) ?? 'null') as Pending | null;
  sessionStorage.removeItem(KEY);
  if (pending === null) throw new Error('this sign-in was not started in this tab: try again');
  history.replaceState(null, '', pending.page);
  const request = { method: 'POST', body: { flow: pending.flow, response } };
  storeToken((await fetchJson<NewSession>('/v1/sign-in/finish', request)).body.token);
}

const SIGN_OUT_TIMEOUT_MS = 10_000;

/** Always forgets the credential. Returns false if it is a session that the cluster could not be told to end. */
export async function signOut(isSession: boolean): Promise<boolean> {
  try {
    if (isSession)
      await fetchJson('/v1/sign-out', { method: 'POST', signal: AbortSignal.timeout(SIGN_OUT_TIMEOUT_MS) });
    return true;
  } catch (error) {
    return error instanceof ApiError && error.status === 401;
  } finally {
    storeToken(null);
  }
}
