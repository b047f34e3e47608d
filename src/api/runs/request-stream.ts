/**
 * The `stream` operation: `enqueue` requests over a WebSocket, which costs far less per request than HTTP. A message is a
 * JSON header line and the HTTP body. Each request is authorized, audited and counted as if it had arrived over HTTP.
 *
 * A clean close means that every request that was started has been answered. The client resends the others over HTTP.
 */
import type { Timer } from '../../base/clock.ts';
import { CodedError } from '../../base/errors.ts';
import { isValid } from '../access/authorize.ts';
import { bearerToken } from '../access/token-format.ts';
import { LEADER_HEADER, STREAM_REQUESTS_MAX } from '../http-constants.ts';
import { writeJson } from '../json.ts';
import { PROBLEM_TYPE, problem } from '../problem.ts';
import type { ApiContext, ApiRequest, ApiResponse, LineChannel } from '../request.ts';
import type { StreamRequest } from './stream-schemas.ts';

/** Lets a proxy authenticate and balance the client again, and drops clients that have gone. */
const LIFETIME_MS = 60_000;
/** Reading pauses while this many bytes are in flight. */
const BYTES_MAX = 16 * 1024 * 1024;
const HEADER_BYTES_MAX = 4_096;
const NEWLINE = 0x0a;
const HEADER_FORM =
  'a message must start with a line such as {"id":1,"operation":"enqueue","name":"mail","key":"order-7"}';

export async function handleRequestStream(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { channel, dispatch, rights, by, authorization } = request;
  const enqueue = context.operations.find(({ name }) => name === 'enqueue');
  if (!channel || !dispatch || !rights || !by || !enqueue)
    throw new CodedError('internal', 'this transport cannot carry a request stream');
  const { token, hasToken } = rights;
  const apiToken = hasToken === true && token === undefined ? bearerToken(authorization) : undefined;
  const headers = { [LEADER_HEADER]: String(context.backend.isLeading()) };
  channel.start(headers);
  new RequestStream(channel, async (header, body) => {
    if (token !== undefined && !(await isValid(context, token).catch(() => false))) return null;
    if (apiToken !== undefined && apiToken !== context.access.apiToken?.()) return null;
    // The other members of the header are its query, which `enqueue` refuses.
    const { id: _id, operation: _operation, name, key, ...query } = header;
    return await dispatch(enqueue, { query, body, name, id: '', requestId: key, by, rights });
  }).listen(context);
  return { status: 101, headers, body: null };
}

/** Returns null, without any effect, if the credentials of the handshake are no longer valid. */
type Execute = (header: StreamRequest, body: Uint8Array) => Promise<ApiResponse | null>;

class RequestStream {
  readonly #channel: LineChannel;
  readonly #execute: Execute;
  #timer: Timer | undefined;
  #requests = 0;
  #bytes = 0;
  #isCongested = false;
  #isPaused = false;
  #isClosing = false;

  constructor(channel: LineChannel, execute: Execute) {
    this.#channel = channel;
    this.#execute = execute;
  }

  listen({ clock }: ApiContext): void {
    const close = (): void => this.#close();
    this.#timer = clock.after(LIFETIME_MS, close);
    this.#channel.listen({
      onData: (message) => void this.#receive(message),
      onDrain: () => {
        this.#isCongested = false;
        this.#controlFlow();
      },
      onEnd: close,
      onShutdown: close,
      onClose: close,
    });
  }

  async #receive(message: Uint8Array): Promise<void> {
    if (this.#isClosing) return;
    const end = message.indexOf(NEWLINE);
    const header = readHeader(message, end);
    if (header === undefined) {
      this.#respond(null, problem('invalid', HEADER_FORM));
      return this.#close();
    }
    this.#requests += 1;
    this.#bytes += message.byteLength;
    this.#controlFlow();
    const response =
      header.operation === 'enqueue'
        ? await this.#execute(header, message.subarray(end + 1))
        : problem('not-found', 'a stream carries only the operation enqueue: send other requests over HTTP');
    this.#requests -= 1;
    this.#bytes -= message.byteLength;
    if (response !== null) this.#respond(header.id, response);
    if (response === null || this.#isClosing) this.#close();
    else this.#controlFlow();
  }

  #respond(id: number | null, { status, headers, body, isProblem }: ApiResponse): void {
    const all = isProblem === true ? { ...headers, 'Content-Type': PROBLEM_TYPE } : headers;
    if (!this.#channel.write(`${JSON.stringify({ id, status, headers: all })}\n${writeJson(body)}`))
      this.#isCongested = true;
  }

  /** Messages that have already been read still arrive after a pause. */
  #controlFlow(): void {
    const isFull = this.#isCongested || this.#requests > STREAM_REQUESTS_MAX || this.#bytes > BYTES_MAX;
    if (isFull === this.#isPaused) return;
    this.#isPaused = isFull;
    if (isFull) this.#channel.pause();
    else this.#channel.resume();
  }

  #close(): void {
    this.#isClosing = true;
    this.#timer?.cancel();
    if (this.#requests === 0) this.#channel.end();
  }
}

function readHeader(message: Uint8Array, end: number): StreamRequest | undefined {
  if (end === -1 || end > HEADER_BYTES_MAX) return undefined;
  try {
    const header = JSON.parse(Buffer.from(message.buffer, message.byteOffset, end).toString()) as StreamRequest;
    const { id, operation, name, key = '' } = header;
    const hasTexts = typeof operation === 'string' && typeof name === 'string' && typeof key === 'string';
    return hasTexts && Number.isSafeInteger(id) ? header : undefined;
  } catch {
    // Not a JSON object.
    return undefined;
  }
}
