// Stands in for a database: sends a table of orders to every client that connects.
import { createServer } from 'node:net';

const TABLE = Array.from({ length: 1_000 }, (_, order) => `${order},${(order * 7_919) % 10_000}\n`).join('');

createServer((socket) => socket.on('error', () => {}).end(TABLE)).listen(5432);
