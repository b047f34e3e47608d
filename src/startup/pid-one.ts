/**
 * PID 1 in a container inherits orphaned processes, such as daemons started by jobs, and must reap them or they remain
 * zombies. Node reaps only its own children. So this process replaces itself with a shell, which starts the node as a
 * child and forwards signals.
 */
export function execUnderInit(): void {
  if (process.pid !== 1) return;
  const command = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  try {
    process.execve?.('/bin/sh', ['sh', '-c', SCRIPT, 'carillon', ...command], process.env);
  } catch {
    // The image has no shell.
  }
  process.stderr.write(ADVICE);
}

const ADVICE =
  'carillon: running as PID 1, so orphaned job processes will remain as zombies: use an init process (docker run --init), or an image with /bin/sh\n';

/**
 * The init script. On a terminal it does not forward INT and QUIT, which the node already receives. Descriptor 3 passes
 * stdin to the background child. Signals interrupt `wait`, so it is repeated until the node has exited; the last `wait`
 * fetches the exit code, unless the shell has already discarded it (127).
 */
const SCRIPT = `
pass() { if [ -n "$node" ]; then kill -"$1" "$node"; else early=$1; fi; }
for signal in HUP TERM USR1 USR2; do trap "pass $signal" "$signal"; done
if [ -t 0 ]; then trap : INT QUIT; else trap 'pass INT' INT; trap 'pass QUIT' QUIT; fi
exec 3<&0
"$@" <&3 3<&- &
node=$!
exec 3<&-
[ -z "$early" ] || kill -"$early" "$node"
while wait "$node"; status=$?; kill -0 "$node" 2>/dev/null; do :; done
wait "$node" 2>/dev/null
again=$?
[ "$again" = 127 ] || status=$again
exit "$status"
`;
