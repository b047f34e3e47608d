/** Response schemas of single sign-on. The web UI imports their types, so this file must not import Node code. */
import { object, orNull, text, time, type ValueOf } from '../../base/json/shape.ts';

export const METHODS = object(
  {
    oidc: orNull(
      object({ issuer: text('the identity provider'), url: text('the `public-url`, to which the browser returns') }),
      'null if OpenID Connect is not configured',
    ),
  },
  'SignInMethods',
);
export type SignInMethods = ValueOf<typeof METHODS>;

export const FLOW = object(
  {
    url: text("the provider's page, to open in a browser"),
    state: text('the `state` parameter that the response will have'),
    flow: text('a secret to pass to `sign-in-finish` within ten minutes'),
  },
  'SignInFlow',
);
export type SignInFlow = ValueOf<typeof FLOW>;

export const SESSION = object(
  {
    token: text('the session, to send like any API token'),
    user: text("the person's name"),
    expires_at: time('expiry time'),
  },
  'Session',
);
export type NewSession = ValueOf<typeof SESSION>;

export const SIGNED_OUT = object(
  { user: orNull(text('whose sessions ended; null if the caller has no session')) },
  'SignedOut',
);
