/** The frozen server's signal listeners, which must give way to those of the next server in the same process. */
type Listener = (signal: NodeJS.Signals) => void;

const listeners: (readonly [NodeJS.Signals, Listener])[] = [];
/** The host itself remembers SIGHUP. */
const STOP_SIGNALS = ['SIGINT', 'SIGTERM'] as const;

export function onSignal(signal: NodeJS.Signals, listener: Listener): void {
  listeners.push([signal, listener]);
  process.on(signal, listener);
}

/** Removes the listeners. Returns a function that repeats a stop signal which no other listener has received since. */
export function deferSignals(): () => void {
  let missed: NodeJS.Signals | undefined;
  const remember = (signal: NodeJS.Signals): void => {
    missed = process.listenerCount(signal) === 1 ? signal : undefined;
  };
  for (const signal of STOP_SIGNALS) process.on(signal, remember);
  for (const [signal, listener] of listeners.splice(0)) process.off(signal, listener);
  return () => {
    for (const signal of STOP_SIGNALS) process.off(signal, remember);
    if (missed !== undefined) process.kill(process.pid, missed);
  };
}
