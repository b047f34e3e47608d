/**
 * Three sites, each a network namespace, whose IP packets to each other are delayed. A TCP proxy would not do, because
 * NATS servers learn each other's real addresses, and many kernels lack `netem`.
 *
 *   s1 ── this namespace ──► TUN device ── half a round trip ──► this namespace ── s2
 */
import { execFileSync } from 'node:child_process';
import type { ChildGroup } from '../child-group.ts';

export interface Site {
  readonly name: string;
  readonly host: string;
  /** The prefix of a command that runs at this site. */
  readonly enter: readonly string[];
}

const NUMBERS: readonly number[] = [1, 2, 3];

const SETUP_SCRIPT = `
[ -z "$(ip -o address)" ] || { echo 'this is not a new network namespace' >&2; exit 1; }
mount -t tmpfs tmpfs /run
ip link set lo up
echo 1 >/proc/sys/net/ipv4/ip_forward
for scope in all default; do echo 0 >/proc/sys/net/ipv4/conf/$scope/rp_filter; done
ip tuntap add delay mode tun
ip link set delay txqueuelen 10000 up
ip route add default dev delay table 1
for n in ${NUMBERS.join(' ')}; do
  ip netns add s$n
  ip link add wire$n type veth peer name wire netns s$n
  ip address add 10.78.$n.1/24 dev wire$n
  ip link set wire$n up
  ip rule add iif wire$n table 1
  ip -n s$n address add 10.78.$n.2/24 dev wire
  ip -n s$n link set wire up
  ip -n s$n link set lo up
  ip -n s$n route add default via 10.78.$n.1
done`;

/** Node.js has neither `ioctl` nor timers finer than a millisecond. */
const DELAY_SCRIPT = `
import collections, fcntl, os, select, struct, sys, time
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000
device = os.open('/dev/net/tun', os.O_RDWR)
fcntl.ioctl(device, TUNSETIFF, struct.pack('16sH22x', b'delay', IFF_TUN | IFF_NO_PI))
delay, packets = float(sys.argv[1]), collections.deque()
while True:
    timeout = max(0, packets[0][0] - time.monotonic()) if packets else None
    if select.select([device], [], [], timeout)[0]:
        packets.append((time.monotonic() + delay, os.read(device, 2048)))
    while packets and packets[0][0] <= time.monotonic():
        os.write(device, packets.popleft()[1])`;

/** The process must have its own network and mount namespaces. It reaches every site without delay. */
export function createSites(children: ChildGroup, roundTripMs: number): readonly Site[] {
  execFileSync('sh', ['-ec', SETUP_SCRIPT], { stdio: 'pipe' });
  children.start('network', ['python3', '-c', DELAY_SCRIPT, String(roundTripMs / 2_000)], { env: process.env });
  return NUMBERS.map((number) => ({
    name: `s${number}`,
    host: `10.78.${number}.2`,
    enter: ['nsenter', `--net=/run/netns/s${number}`],
  }));
}
