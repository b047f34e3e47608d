/** HTTP servers with only health probes and metrics, for agents and unready nodes. They load no API handlers. */
import type { FastifyReply, FastifyRequest } from 'fastify';
import { EVENT_BYTES_MAX } from '../../jobs/runs/stored-payload.ts';
import { LARGE_BODY_BYTES_MAX } from '../json.ts';
import { notReadyYet, problem } from '../problem.ts';
import type { ApiResponse } from '../request.ts';
import {
  createBaseServer,
  type HttpServerOptions,
  type HttpTransport,
  queryOf,
  sendResponse,
} from './fastify-server.ts';
import { addProbes, type ProbeContext } from './http-status-routes.ts';

interface ProbeOptions extends HttpServerOptions {
  readonly context: ProbeContext;
}

const WEBHOOK_ROUTE = '/v1/hooks/:job';

/** For agents: serves probes and metrics, and tells API clients to use a server. */
export function createProbeServer(options: ProbeOptions): HttpTransport {
  const detail = `${options.nodeName} is an agent and does not serve the API: ask a server`;
  return createRejectingServer(options, () => problem('not-found', detail));
}

/** For a node that is not ready: serves probes and metrics, and tells API clients why they must wait. */
export function createNotReadyServer(options: ProbeOptions & { readonly reason: () => string }): HttpTransport {
  const openRoutes = new Set([...(options.openRoutes ?? []), WEBHOOK_ROUTE]);
  const server = createRejectingServer({ ...options, openRoutes }, () => notReadyYet(options.reason()));
  // Close each connection, so that the client's next request reaches the full API server once that takes over.
  server.instance.addHook('onSend', (_request, reply, _payload, done) => {
    reply.header('Connection', 'close');
    done();
  });
  // Unlike a 401, a 503 asks the sender to deliver again. It has no token, so it is not told the reason.
  server.instance.post(WEBHOOK_ROUTE, { bodyLimit: EVENT_BYTES_MAX }, (_request, reply) =>
    sendResponse(reply, notReadyYet('it is starting'), undefined),
  );
  return server;
}

/** Answers every API request with the same error. */
function createRejectingServer(options: ProbeOptions, refusal: () => ApiResponse): HttpTransport {
  return createBaseServer(options, options.context, (instance) => {
    addProbes(instance, options.context.backend);
    const refuse = (request: FastifyRequest, reply: FastifyReply) => sendResponse(reply, refusal(), queryOf(request));
    // With a lower limit, a valid request would get a 413, which clients do not retry.
    for (const path of ['/health', '/v1', '/v1/*']) instance.all(path, { bodyLimit: LARGE_BODY_BYTES_MAX }, refuse);
  });
}
