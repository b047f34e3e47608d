/**
 * Stores the user's token in local storage, which all tabs share. Unlike a cookie, the browser never sends it
 * automatically.
 */
import { ROOT } from './root.ts';

/** Includes the path, because one proxy may serve several clusters. */
const KEY = `carillon-token ${ROOT.pathname}`;

/** Emits `changed` when the user signs in or out in any tab. */
export const authEvents = new EventTarget();

addEventListener('storage', ({ key }) => {
  // A null key means that storage was cleared.
  if (key === KEY || key === null) emitChange();
});

/** Returns null if the user is signed out. */
export function storedToken(): string | null {
  return localStorage.getItem(KEY);
}

/** Pass null to sign out. */
export function storeToken(token: string | null): void {
  if (token === null) localStorage.removeItem(KEY);
  else localStorage.setItem(KEY, token);
  emitChange();
}

function emitChange(): void {
  authEvents.dispatchEvent(new Event('changed'));
}
