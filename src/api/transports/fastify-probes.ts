/** HTTP servers with only health probes and metrics, for agents and unready nodes. They load no API handlers. */
import type { FastifyReply, FastifyRequest } from 'fastify';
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

/** For agents: serves probes and metrics, and tells API clients to use a server. */
export function createProbeServer(options: ProbeOptions): HttpTransport {
  const detail = `${options.nodeName} is an agent and does not serve the API: ask a server`;
  return createRejectingServer(options, () => problem('not-found', detail));
}

/** For a node that is not ready: serves probes and metrics, and tells API clients why they must wait. */
export function createNotReadyServer(options: ProbeOptions & { readonly reason: () => string }): HttpTransport {
  const server = createRejectingServer(options, () => notReadyYet(options.reason()));
  // Close each connection, so that the client's next request reaches the full API server once that takes over.
  server.instance.addHook('onSend', (_request, reply, _payload, done) => {
    reply.header('Connection', 'close');
    done();
  });
  return server;
}

/** Answers every API request with the same error. */
function createRejectingServer(options: ProbeOptions, refusal: () => ApiResponse): HttpTransport {
  return createBaseServer(options, options.context, (instance) => {
    addProbes(instance, options.context.backend);
    const refuse = (request: FastifyRequest, reply: FastifyReply) => sendResponse(reply, refusal(), queryOf(request));
    for (const path of ['/health', '/v1', '/v1/*']) instance.all(path, refuse);
  });
}
