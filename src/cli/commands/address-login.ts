import { percentDecoded } from '../../base/percent-text.ts';

/** Removes the credentials from a URL and returns them as a header, because `fetch` rejects URLs that contain them. */
export function takeLogin(url: URL): Readonly<Record<string, string>> {
  const { username, password } = url;
  const login = Buffer.from(`${percentDecoded(username)}:${percentDecoded(password)}`).toString('base64');
  url.username = '';
  url.password = '';
  return username === '' ? {} : { Authorization: `Basic ${login}` };
}
