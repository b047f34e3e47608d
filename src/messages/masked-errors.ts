import { Mask } from '../base/text/mask.ts';

/** A service may quote the request in its response, and any viewer can read delivery errors. */
export function withMaskedErrors(sending: Promise<void>, credentials: readonly string[]): Promise<void> {
  return sending.catch((error: unknown) => {
    if (!(error instanceof Error)) throw error;
    // An abort's error has only a getter.
    throw Object.defineProperty(error, 'message', {
      value: new Mask(credentials).text(error.message),
      configurable: true,
    });
  });
}
