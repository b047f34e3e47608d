/** Removes the credentials from a URL, for display. */

export function redactUrl(url: string): string {
  return url.replace(/\/\/[^@/]*@/g, '//');
}

/** Adds the user's connection flags to commands that a server suggests, except the offline `cluster token`. */
export function withConnectionFlags(text: string, where: string): string {
  return text.replace(/\bcarillon (job|cluster) (?!token\b)[a-z]+/g, (command) => command + where);
}
