/** Texts that show where a client asks. */

export function withoutSecrets(url: string): string {
  return url.replace(/\/\/[^@/]*@/g, '//');
}

/** For what a server advises, who does not know how it was found. `cluster token` asks no server, and takes no flags. */
export function withWhere(text: string, where: string): string {
  return text.replace(/\bcarillon (job|cluster) (?!token\b)[a-z]+/g, (command) => command + where);
}
