/** A minimal AMQP 0-9-1 (RabbitMQ) server that accepts published messages. */
import { createServer, type Server, type Socket } from 'node:net';

export interface AmqpMessage {
  readonly exchange: string;
  readonly queue: string;
  readonly body: string;
  readonly contentType: string;
  /** 0 if the message has none. */
  readonly deliveryMode: number;
}

/** Queue names that trigger a fault. */
export const HANGS_UP = 'hangs-up';
export const NEVER_CLOSES = 'never-closes';
const LOGINS = ['\x00guest\x00guest', '\x00jörg\x00100%süß'];

/**
 * Accepts only the users in `LOGINS` and the queues that clients declare, and appends each message to `published`. It
 * disconnects instead of confirming a message to `HANGS_UP`, and ignores the close request of a client that has
 * published to `NEVER_CLOSES`.
 */
export function amqpServer(published: AmqpMessage[]): Server {
  const queues = new Set<string>();
  return createServer((socket) => {
    const connection = new Connection(socket, queues, published);
    let buffered = Buffer.alloc(0);
    socket.on('error', () => {});
    socket.on('data', (bytes) => {
      buffered = Buffer.concat([buffered, bytes]);
      if (buffered.subarray(0, 4).toString() === 'AMQP') {
        buffered = buffered.subarray(8);
        // Version, no properties, mechanisms, languages.
        connection.reply(0, 10, 10, Buffer.from([0, 9, 0, 0, 0, 0]), longText('PLAIN'), longText('en_US'));
      }
      while (buffered.length >= 7 && buffered.length >= 8 + buffered.readUInt32BE(3)) {
        const end = 7 + buffered.readUInt32BE(3);
        connection.receive(buffered.readUInt8(0), buffered.readUInt16BE(1), buffered.subarray(7, end));
        buffered = buffered.subarray(end + 1);
      }
    });
  });
}

class Connection {
  readonly #socket: Socket;
  readonly #queues: Set<string>;
  readonly #published: AmqpMessage[];
  /** The last delivery tag of each channel that has publisher confirms enabled. */
  readonly #tags = new Map<number, number>();
  #next = { exchange: '', queue: '' };
  #header: Buffer = Buffer.alloc(0);

  constructor(socket: Socket, queues: Set<string>, published: AmqpMessage[]) {
    this.#socket = socket;
    this.#queues = queues;
    this.#published = published;
  }

  /** Frame types: 1 is a method, 2 a content header, 3 a content body. Test messages fit in one body frame. */
  receive(type: number, channel: number, payload: Buffer): void {
    if (type === 2) {
      this.#header = payload;
      if (Number(payload.readBigUInt64BE(4)) === 0) this.#publish(channel, Buffer.alloc(0));
    } else if (type === 3) this.#publish(channel, payload);
    else if (type === 1) this.#call(channel, `${payload.readUInt16BE(0)}.${payload.readUInt16BE(2)}`, payload);
  }

  reply(channel: number, classId: number, method: number, ...parts: readonly Buffer[]): void {
    this.#frame(1, channel, Buffer.from([0, classId, 0, method]), ...parts);
  }

  #call(channel: number, method: string, payload: Buffer): void {
    if (method === '10.11' && !LOGINS.some((login) => payload.includes(login))) this.#socket.destroy();
    else if (method === '10.11') this.reply(channel, 10, 30, Buffer.from([0, 0, 0, 2, 0, 0, 0, 0]));
    else if (method === '10.40') this.reply(channel, 10, 41, shortText(''));
    else if (method === '10.50' && this.#next.queue === NEVER_CLOSES) return;
    else if (method === '10.50') this.reply(channel, 10, 51);
    else if (method === '20.10') this.reply(channel, 20, 11, longText(''));
    else if (method === '85.10') {
      this.#tags.set(channel, 0);
      this.reply(channel, 85, 11);
    } else if (method === '50.10') {
      const queue = textAt(payload, 6);
      this.#queues.add(queue);
      this.reply(channel, 50, 11, shortText(queue), Buffer.alloc(8));
    } else if (method === '60.40') {
      const exchange = textAt(payload, 6);
      this.#next = { exchange, queue: textAt(payload, 7 + exchange.length) };
    }
  }

  #publish(channel: number, body: Buffer): void {
    const { exchange, queue } = this.#next;
    // The content type is the first property, present if the first flag is set.
    const contentType = this.#header.readUInt8(12) >= 0x80 ? textAt(this.#header, 14) : '';
    // The table of headers follows, and then the delivery mode if its flag is set.
    const tableAt = 15 + contentType.length;
    const hasMode = (this.#header.readUInt8(12) & 0x10) !== 0;
    const deliveryMode = hasMode ? this.#header.readUInt8(tableAt + 4 + this.#header.readUInt32BE(tableAt)) : 0;
    if (this.#queues.has(queue))
      this.#published.push({ exchange, queue, body: body.toString(), contentType, deliveryMode });
    else {
      this.reply(channel, 60, 50, Buffer.from([1, 56]), shortText('NO_ROUTE'), shortText(exchange), shortText(queue));
      this.#frame(2, channel, this.#header);
      if (body.length > 0) this.#frame(3, channel, body);
    }
    if (queue === HANGS_UP) return void this.#socket.destroy();
    const tag = (this.#tags.get(channel) ?? Number.NaN) + 1;
    if (Number.isNaN(tag)) return;
    this.#tags.set(channel, tag);
    this.reply(channel, 60, 80, Buffer.from([0, 0, 0, 0, 0, 0, 0, tag, 0]));
  }

  #frame(type: number, channel: number, ...parts: readonly Buffer[]): void {
    const payload = Buffer.concat(parts);
    const head = Buffer.alloc(7);
    head.writeUInt8(type, 0);
    head.writeUInt16BE(channel, 1);
    head.writeUInt32BE(payload.length, 3);
    this.#socket.write(Buffer.concat([head, payload, Buffer.from([0xce])]));
  }
}

function textAt(payload: Buffer, offset: number): string {
  return payload.toString('utf8', offset + 1, offset + 1 + payload.readUInt8(offset));
}

function shortText(text: string): Buffer {
  return Buffer.concat([Buffer.from([text.length]), Buffer.from(text)]);
}

function longText(text: string): Buffer {
  return Buffer.concat([Buffer.from([0, 0, 0, text.length]), Buffer.from(text)]);
}
