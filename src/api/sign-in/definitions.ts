import { type OperationDefinition, param } from '../operation-definition.ts';
import { plain } from '../query-parsers.ts';
import { FLOW, METHODS, SESSION, SIGNED_OUT } from './schemas.ts';

export const SIGN_IN_OPERATIONS = {
  'sign-in-methods': {
    does: 'shows whether single sign-on is configured',
    role: 'viewer',
    http: ['GET /v1/sign-in'],
    nats: null,
    answer: METHODS,
    isOpen: true,
  },
  'sign-in-start': {
    does: 'starts an OpenID Connect sign-in',
    role: 'viewer',
    http: ['POST /v1/sign-in/start'],
    nats: null,
    fields: {
      return_to: param(
        plain,
        'where the response goes: `ui` (default), a port on 127.0.0.1, or `paste` to show it in the browser',
      ),
      group: param(plain, "uses the role of this one of the person's groups; default: the first mapping that matches"),
    },
    answer: FLOW,
    isOpen: true,
  },
  'sign-in-finish': {
    does: 'completes an OpenID Connect sign-in, on any server',
    role: 'viewer',
    http: ['POST /v1/sign-in/finish'],
    nats: null,
    fields: {
      flow: param(plain, 'from `sign-in-start`'),
      response: param(plain, "the query string of the provider's redirect"),
    },
    answer: SESSION,
    isOpen: true,
  },
  'sign-out': {
    does: "ends all of the caller's sessions, on every server",
    role: 'viewer',
    http: ['POST /v1/sign-out'],
    nats: 'session.end',
    answer: SIGNED_OUT,
    changes: 'cluster',
  },
  'session-revoke': {
    does: 'ends all sessions of a person, on every server',
    role: 'admin',
    http: ['DELETE /v1/sessions/:user'],
    nats: 'session.revoke',
    answer: SIGNED_OUT,
    changes: 'cluster',
  },
} as const satisfies Record<string, OperationDefinition>;
