/** Probe-only HTTP servers for agents and for nodes that are not ready yet. They load none of the API's code. */
import type { FastifyReply, FastifyRequest } from 'fastify';
import type { Answer } from '../call.ts';
import { notReadyYet, problem } from '../problem.ts';
import { createDoor, type DoorOptions, type HttpDoor, queryOf, sendAnswer } from './fastify-door.ts';
import { addProbes, type ProbeContext } from './http-pages.ts';

interface ProbeOptions extends DoorOptions {
  readonly context: ProbeContext;
}

/** For agents: serves probes and metrics, and tells API clients to use a server. */
export function createProbeDoor(options: ProbeOptions): HttpDoor {
  const detail = `${options.nodeName} is an agent and does not serve the API: ask a server`;
  return createSilentDoor(options, () => problem('not-found', detail));
}

/** For a node that is not ready: serves probes and metrics, and tells API clients why they must wait. */
export function createWaitingDoor(options: ProbeOptions & { readonly reason: () => string }): HttpDoor {
  const door = createSilentDoor(options, () => notReadyYet(options.reason()));
  // The client's next request may need to reach the server that takes over.
  door.instance.addHook('onSend', (_request, reply, _payload, done) => {
    reply.header('Connection', 'close');
    done();
  });
  return door;
}

/** Answers every API request with the same error. */
function createSilentDoor(options: ProbeOptions, refusal: () => Answer): HttpDoor {
  return createDoor(options, options.context, (instance) => {
    addProbes(instance, options.context.backend);
    const refuse = (request: FastifyRequest, reply: FastifyReply) => sendAnswer(reply, refusal(), queryOf(request));
    for (const path of ['/health', '/v1', '/v1/*']) instance.all(path, refuse);
  });
}
