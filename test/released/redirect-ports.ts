/**
 * Preloaded into a node whose stored data has fixed ports, some of them encrypted. `REDIRECTED_PORTS` maps them to the
 * free ports on which the test listens.
 */
import { Socket } from 'node:net';

const ports: Readonly<Record<string, number>> = JSON.parse(process.env['REDIRECTED_PORTS'] ?? '{}');

Socket.prototype.connect = new Proxy(Socket.prototype.connect, {
  apply(connect, socket, args): Socket {
    // `net.connect` passes its arguments as one array.
    const [target] = args.flat();
    if (typeof target !== 'object') args[0] = ports[target] ?? target;
    else if (target.port in ports) target.port = ports[target.port];
    return Reflect.apply(connect, socket, args);
  },
});
