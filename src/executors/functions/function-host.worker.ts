/** Entry point of the function host, the child process that runs JavaScript functions for the node. */

import { queueLookups } from '../../base/dns/system-resolver.ts';
import { serveLookups } from '../../base/dns/system-thread-lookups.ts';
import { becomeUser, type UserInfo } from '../../base/process/system-job-users.ts';
import { openHost } from '../hosts/system-host-channel.ts';
import { raiseOomScore } from '../hosts/system-processes.ts';
import { FunctionHost } from './piscina-host.ts';

const [niceness, directory = '', threadsMax, callBytesMax, residentBytesMax, userJson = 'null'] = process.argv.slice(2);
const options = {
  directory,
  threadsMax: Number(threadsMax),
  callBytesMax: Number(callBytesMax),
  residentBytesMax: Number(residentBytesMax),
};
raiseOomScore(process.pid);
const user = JSON.parse(userJson) as UserInfo | null;
openHost(Number(niceness), (send) => {
  // By now, the descriptors inherited from the node are closed.
  if (user !== null) becomeUser(user);
  serveLookups(queueLookups());
  return new FunctionHost({ ...options, send });
});
