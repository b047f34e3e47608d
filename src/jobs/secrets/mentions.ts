/** A quick pre-check: without the text `secret:`, there are no references to resolve and no escapes to remove. */
export function mentionsSecrets(...parts: readonly unknown[]): boolean {
  return JSON.stringify(parts).includes('secret:');
}
