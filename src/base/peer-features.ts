import { type Feature, levelOf } from './features.ts';

/** Whether a node's build supports the feature. A fallback on the wire asks this, so that it expires with the gate. */
export function peerHas(node: { readonly knownLevel?: number } | undefined, feature: Feature): boolean {
  return (node?.knownLevel ?? 0) >= levelOf(feature);
}
