/** Entry point of the function host, the child process that runs JavaScript functions for the node. */

import { openHost } from '../hosts/system-host-channel.ts';
import { raiseOomScore } from '../hosts/system-processes.ts';
import { FunctionHost } from './piscina-host.ts';

const [niceness, directory = '', threadsMax, callBytesMax, residentBytesMax] = process.argv.slice(2);
const options = {
  directory,
  threadsMax: Number(threadsMax),
  callBytesMax: Number(callBytesMax),
  residentBytesMax: Number(residentBytesMax),
};
raiseOomScore(process.pid);
openHost(Number(niceness), (send) => new FunctionHost({ ...options, send }));
