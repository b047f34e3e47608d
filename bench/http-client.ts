/**
 * A minimal HTTP client: one keep-alive socket, one request at a time. It shares the CPU with the servers, so it parses
 * only the status, `Content-Length` and the body.
 */
import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';

export interface HttpResponse {
  readonly status: number;
  readonly body: Buffer;
}

export type Method = 'GET' | 'POST' | 'PUT' | 'DELETE';

interface PendingRequest {
  readonly resolve: (response: HttpResponse) => void;
  readonly reject: (error: Error) => void;
}

export class HttpConnection {
  readonly url: string;
  readonly #socket: Socket;
  readonly #host: string;
  readonly #connected: Promise<void>;
  #pending: PendingRequest | null = null;
  #received: Buffer[] = [];
  #receivedBytes = 0;
  /** Total length of headers and body; 0 until the headers have been parsed. */
  #expectedBytes = 0;
  #bodyOffset = 0;
  #status = 0;
  #closeError: Error | null = null;

  constructor(url: string) {
    const { protocol, hostname, port, host } = new URL(url);
    this.url = url;
    this.#host = host;
    const address = { host: hostname, port: Number(port) };
    // The load carries no token, so the server need not be verified.
    this.#socket = protocol === 'https:' ? connectTls({ ...address, rejectUnauthorized: false }) : connect(address);
    this.#socket.setNoDelay(true);
    this.#connected = new Promise((resolve, reject) => {
      this.#socket.once('connect', resolve).once('error', reject);
    });
    // `call` reports the error.
    this.#connected.catch(() => {});
    this.#socket.on('data', (chunk: Buffer) => this.#onData(chunk));
    this.#socket.on('error', (error) => this.#fail(error));
    this.#socket.on('close', () => this.#fail(new Error(`${this.#host} closed the connection`)));
  }

  /** `headers`: lines that each end in `\r\n`. */
  async call(method: Method, path: string, body?: string, headers = ''): Promise<HttpResponse> {
    await this.#connected;
    if (this.#closeError !== null) throw this.#closeError;
    if (this.#pending !== null) throw new Error('a request is already in flight on this connection');
    const content = body === undefined ? '' : `Content-Length: ${Buffer.byteLength(body)}\r\n`;
    const length = body === undefined && method !== 'GET' ? 'Content-Length: 0\r\n' : content;
    this.#socket.write(`${method} ${path} HTTP/1.1\r\nHost: ${this.#host}\r\n${headers}${length}\r\n${body ?? ''}`);
    return new Promise((resolve, reject) => {
      this.#pending = { resolve, reject };
    });
  }

  close(): void {
    this.#socket.destroy();
  }

  #onData(chunk: Buffer): void {
    this.#received.push(chunk);
    this.#receivedBytes += chunk.length;
    if (this.#expectedBytes === 0 && !this.#readHead()) return;
    if (this.#receivedBytes < this.#expectedBytes) return;
    const bytes = this.#concatReceived();
    const response = { status: this.#status, body: bytes.subarray(this.#bodyOffset, this.#expectedBytes) };
    this.#received = [];
    this.#receivedBytes = 0;
    this.#expectedBytes = 0;
    const pending = this.#pending;
    this.#pending = null;
    pending?.resolve(response);
  }

  /** Returns whether the headers are complete. */
  #readHead(): boolean {
    const bytes = this.#concatReceived();
    const headEnd = bytes.indexOf('\r\n\r\n');
    if (headEnd < 0) return false;
    const head = bytes.toString('latin1', 0, headEnd + 2);
    const length = /\r\ncontent-length: *([0-9]+)\r\n/i.exec(head)?.[1];
    if (length === undefined) {
      this.#fail(new Error('responses without Content-Length are not supported'));
      return false;
    }
    this.#status = Number(head.slice(9, 12));
    this.#bodyOffset = headEnd + 4;
    this.#expectedBytes = this.#bodyOffset + Number(length);
    return true;
  }

  #concatReceived(): Buffer {
    const [firstChunk] = this.#received;
    if (this.#received.length === 1 && firstChunk !== undefined) return firstChunk;
    const bytes = Buffer.concat(this.#received);
    this.#received = [bytes];
    return bytes;
  }

  #fail(error: Error): void {
    this.#closeError ??= error;
    this.#socket.destroy();
    const pending = this.#pending;
    this.#pending = null;
    pending?.reject(this.#closeError);
  }
}

/** Sends a request, checks the response status, and returns the parsed body. */
export async function callJson(
  connection: HttpConnection,
  call: { readonly method: Method; readonly path: string; readonly body?: unknown; readonly status: number },
): Promise<unknown> {
  const { method, path, body, status } = call;
  const response = await connection.call(method, path, body === undefined ? undefined : JSON.stringify(body));
  expectStatus(response, status, `${method} ${path}`);
  return JSON.parse(response.body.toString('utf8'));
}

export function expectStatus(response: HttpResponse, status: number, what: string): void {
  if (response.status === status) return;
  throw new Error(`${what}: ${response.status} instead of ${status}: ${response.body.toString('utf8').slice(0, 300)}`);
}
