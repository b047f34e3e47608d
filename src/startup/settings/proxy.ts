/** Settings for the outbound proxy. `readProxyConfig` validates them, so that no error quotes a password. */
import { BYPASS_SYNTAX, PROXY_SYNTAX } from '../../base/net/system-proxy-settings.ts';
import { forAllNodes, type SettingDefinition, text } from './definition.ts';

export const PROXY_SETTINGS = {
  proxy: text('proxy', 'URL', forAllNodes(''), {
    allowed: PROXY_SYNTAX,
    help: 'proxy for outbound HTTP and HTTPS requests; env takes it from HTTPS_PROXY, HTTP_PROXY and NO_PROXY',
    meaning:
      '[outbound proxy](../networking.md#outbound-proxy) for HTTP jobs, notifications, S3 and traces. `env` takes it from `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`, which are otherwise ignored',
  }),
  'proxy-bypass': {
    ...text('proxyBypass', 'HOSTS', forAllNodes(''), {
      allowed: BYPASS_SYNTAX,
      help: 'hosts to reach without the proxy, written as in NO_PROXY (repeatable)',
      meaning: '[hosts to reach without the proxy](../networking.md#bypass-the-proxy), written as in `NO_PROXY`',
    }),
    isRepeatable: true,
  },
} as const satisfies Record<string, SettingDefinition>;
