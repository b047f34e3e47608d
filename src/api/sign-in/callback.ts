/**
 * The redirect URI. It only passes the provider's response on to the client that started the sign-in, which the end of
 * `state` identifies. The destinations are fixed, so this is no open redirect.
 */

/** The web UI, a terminal into which the user pastes the response, or an unprivileged loopback port. */
export const RETURN_TO = {
  test: (text: string): boolean =>
    /^(ui|paste)$/.test(text) || (/^\d{4,5}$/.test(text) && Number(text) >= 1_024 && Number(text) <= 65_535),
};

export type CallbackResponse = { readonly location: string } | { readonly status: number; readonly text: string };

export function answerCallback(search: string): CallbackResponse {
  const query = new URLSearchParams(search);
  const returnTo = query.get('state')?.split('.')[1] ?? '';
  if (!RETURN_TO.test(returnTo))
    return {
      status: 400,
      text: 'This is not the response to a sign-in. Start one in the web UI, or with carillon login.\n',
    };
  // Relative, to keep a proxy's path prefix. Browsers do not send the fragment to any server.
  if (returnTo === 'ui') return { location: `../../ui/#signed-in?${query}` };
  if (returnTo !== 'paste') return { location: `http://127.0.0.1:${returnTo}/carillon-login?${query}` };
  const code = Buffer.from(query.toString()).toString('base64url');
  const warning = 'If you did not run that command yourself, close this page: whoever gets the code can act as you.';
  return {
    status: 200,
    text: `Paste this code into the terminal where carillon login is waiting.\n${warning}\n\n${code}\n`,
  };
}
