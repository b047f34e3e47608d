/** The parts of responses that come from the nodes' announcements. */
import type { NodeView } from '../../scheduler/state/model/views.ts';
import type { ApiContext } from '../request.ts';
import type { Links } from './schemas.ts';

export function writeLinks({ discovered }: Pick<ApiContext, 'discovered'>): { readonly links?: Links } {
  if (discovered === undefined) return {};
  const { natsServers, ...links } = discovered.links();
  return { links: { ...links, ...(natsServers === undefined ? {} : { nats_servers: natsServers }) } };
}

/** The replicated state has the address with which a node started. */
export function withCurrentAddress({ discovered }: Pick<ApiContext, 'discovered'>, view: NodeView): NodeView {
  return { ...view, address: discovered?.newAddress(view.node, view.boot) ?? view.address };
}
