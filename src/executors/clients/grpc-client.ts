/** The `grpc` executor: calls one method, using server reflection to convert between JSON and protobuf. */

import { type DescMethod, type FileRegistry, fromBinary, fromJson, toBinary, toJson } from '@bufbuild/protobuf';
import { Client, credentials, Metadata, type ServiceError, status } from '@grpc/grpc-js';
import { messageOf } from '../../base/errors.ts';
import { trustedCas } from '../../base/net/system-outgoing.ts';
import { type GRPC, GRPC_CODES, type GrpcTarget } from '../../jobs/executor-kinds/grpc-kind.ts';
import type { Headers } from '../../jobs/options/http-options.ts';
import type { OptionValues } from '../../jobs/options/option.ts';
import { withOutgoingTrace } from '../../jobs/runs/trace-context.ts';
import { AttemptFailure } from '../attempt-failure.ts';
import type { ClientContext } from './common/client-context.ts';
import { describeService, type QueryReflection } from './grpc-reflection.ts';

type Options = OptionValues<typeof GRPC.options>;

export async function run(options: Options, { signal, write, log, headers }: ClientContext): Promise<void> {
  const { url: target, expectCode } = options;
  const client = new Client(target.server, credentialsFor(target), {
    'grpc.max_receive_message_length': RESPONSE_BYTES_MAX,
    'grpc.primary_user_agent': 'carillon',
  });
  const metadata = metadataOf(withOutgoingTrace(options.headers, headers));
  const call = (
    path: string,
    request: Uint8Array,
    onResponse: (response: Uint8Array) => void,
  ): Promise<ServiceError | null> => callOnce({ client, metadata, signal }, path, request, onResponse);
  try {
    const { method, registry } = await findMethod(reflectionBy(call), target);
    const request = requestOf(method, registry, options.body);
    const failure = await call(`/${target.service}/${target.method}`, request, (response) => {
      write(`${responseText(method, registry, response)}\n`);
    });
    // The library aborts at the first byte of an oversized response, but by then the server has handled the call.
    const isTooLong = failure?.details.endsWith(` vs ${RESPONSE_BYTES_MAX})`) === true;
    const code = isTooLong ? status.OK : (failure?.code ?? status.OK);
    if (isTooLong) log(`the answer is left out: it has more than ${RESPONSE_BYTES_MAX} bytes`);
    else if (failure !== null) log(`status ${codeText(code)}: ${failure.details}`);
    if (code === expectCode) return;
    throw new AttemptFailure(`status ${codeText(code)}, expected ${codeText(expectCode)}`);
  } finally {
    client.close();
  }
}

type Call = (
  path: string,
  request: Uint8Array,
  onResponse: (response: Uint8Array) => void,
) => Promise<ServiceError | null>;

interface Connection {
  readonly client: Client;
  readonly metadata: Metadata;
  readonly signal: AbortSignal;
}

/** Unary and streaming methods look the same on the wire, so every call is made as a bidirectional stream. */
function callOnce(
  { client, metadata, signal }: Connection,
  path: string,
  request: Uint8Array,
  onResponse: (response: Uint8Array) => void,
): Promise<ServiceError | null> {
  return new Promise((resolve) => {
    const asIs = (bytes: Uint8Array): Buffer => Buffer.from(bytes);
    const call = client.makeBidiStreamRequest<Uint8Array, Uint8Array>(path, asIs, asIs, metadata);
    const cancel = (): void => call.cancel();
    signal.addEventListener('abort', cancel);
    const end = (failure: ServiceError | null): void => {
      signal.removeEventListener('abort', cancel);
      resolve(failure);
    };
    call.on('data', onResponse);
    call.on('error', (error) => end(error as ServiceError));
    call.on('end', () => end(null));
    call.write(request);
    call.end();
  });
}

/** Falls back to `v1alpha`, which servers used before 2023 and which Dkron queries. */
function reflectionBy(call: Call): QueryReflection {
  let versions = ['v1', 'v1alpha'];
  return async (question) => {
    for (const version of versions) {
      let response = new Uint8Array();
      const failure = await call(
        `/grpc.reflection.${version}.ServerReflection/ServerReflectionInfo`,
        question,
        (part) => {
          response = Uint8Array.from(part);
        },
      );
      if (failure === null) {
        versions = [version];
        return response;
      }
      if (failure.code === status.UNIMPLEMENTED) continue;
      const reason = failure.code === status.UNAVAILABLE ? 'no connection' : 'no reflection';
      throw new AttemptFailure(reason, `grpc: ${codeText(failure.code)}: ${failure.details}`);
    }
    throw new AttemptFailure('no reflection', 'grpc: the server has no reflection service: enable it on the server');
  };
}

async function findMethod(
  ask: QueryReflection,
  { server, service, method: name }: GrpcTarget,
): Promise<{ readonly method: DescMethod; readonly registry: FileRegistry }> {
  const registry = await describeService(ask, service);
  const found = registry?.getService(service);
  if (registry === undefined || found === undefined)
    throw new AttemptFailure('no such method', `grpc: ${server} has no service ${service}`);
  const method = found.methods.find((one) => one.name === name);
  if (method !== undefined) return { method, registry };
  const known = found.methods.map((one) => one.name).join(', ');
  throw new AttemptFailure('no such method', `grpc: ${service} has no method ${name}; it has ${known}`);
}

function requestOf({ input }: DescMethod, registry: FileRegistry, body: string): Uint8Array {
  try {
    return toBinary(input, fromJson(input, body.trim() === '' ? {} : JSON.parse(body), { registry }));
  } catch (error) {
    throw new AttemptFailure('bad request', `grpc: the body is not a valid ${input.typeName}: ${messageOf(error)}`);
  }
}

/** The call has succeeded, so an undecodable response (such as an `Any` of unknown type) is not a failure. */
function responseText({ output }: DescMethod, registry: FileRegistry, response: Uint8Array): string {
  try {
    return JSON.stringify(toJson(output, fromBinary(output, response), { registry }), null, 2);
  } catch (error) {
    return `the answer cannot be shown: ${messageOf(error)}`;
  }
}

/** Headers ending in `-bin` are binary, and jobs specify them in base64. */
function metadataOf(headers: Headers): Metadata {
  const metadata = new Metadata();
  for (const [name, value] of headers)
    metadata.add(name, name.toLowerCase().endsWith('-bin') ? Buffer.from(value, 'base64') : value);
  return metadata;
}

function credentialsFor({ isTls }: GrpcTarget): ReturnType<typeof credentials.createInsecure> {
  if (!isTls) return credentials.createInsecure();
  return credentials.createSsl(Buffer.from(trustedCas().certificates.join('\n')));
}

function codeText(code: number): string {
  return `${code} ${GRPC_CODES[code] ?? ''}`.trimEnd();
}

/** Bounds the thread's memory. Only the tail of a response is kept anyway. */
const RESPONSE_BYTES_MAX = 32 * 1024 * 1024;
