/** Parses recipient lists: channel names, and email addresses with or without a display name. */

/** `ops; Ann <ann@example.org>, "Doe, Jane" <jane@example.org>` yields `ops` and the two bare addresses. */
export function parseRecipients(text: string): readonly string[] {
  return withoutQuoted(text)
    .split(/[,;]/)
    .flatMap((part) => {
      const addresses = findEmailAddresses(part);
      return addresses.length > 0 || part.trim() === '' ? addresses : [part.trim()];
    });
}

export function findEmailAddresses(text: string): readonly string[] {
  return withoutQuoted(text).match(/[^\s<>,;:"()]+@[^\s<>,;:"()]+/g) ?? [];
}

function withoutQuoted(text: string): string {
  return text.replace(/"[^"]*"/g, ' ');
}
