/** Issues the certificates of the cluster's CA, on a short-lived thread. */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { caPinOf } from './cluster-ca.ts';

export interface ServerIdentity {
  readonly name: string;
  /** Host names and IP addresses. */
  readonly hosts: readonly string[];
  /** The wall time at which the certificate expires. */
  readonly untilMs: number;
}

/** Without `server`, asks for the CA's own certificate. */
export interface IssueRequest {
  readonly clusterKey: Uint8Array;
  readonly server?: ServerIdentity;
}

/** PEM-encoded. */
export interface Issued {
  readonly cert: string;
  readonly key: string;
}

/** Keyed by pin. A process sees a new key only when it reloads its settings. */
const authorities = new Map<string, string>();

/** Returns the CA's certificate in PEM. Each process creates its own; all have the same name and key. */
export async function caCertificateOf(clusterKey: Uint8Array): Promise<string> {
  const pin = caPinOf(clusterKey);
  const certificate = authorities.get(pin) ?? (await issue({ clusterKey })).cert;
  authorities.set(pin, certificate);
  return certificate;
}

/** Returns a new key and its certificate chain, which ends with the CA so that clients can find it by its pin. */
export async function issueServerCertificate(clusterKey: Uint8Array, server: ServerIdentity): Promise<Issued> {
  const { cert, key } = await issue({ clusterKey, server });
  return { cert: `${cert}${await caCertificateOf(clusterKey)}`, key };
}

/** Loading the library takes far longer than signing, so the certificates of a node's start share one thread. */
const IDLE_MS = 2_000;
let idle: { readonly worker: Worker; readonly timer: NodeJS.Timeout } | undefined;

async function issue(request: IssueRequest): Promise<Issued> {
  const worker = idle?.worker ?? new Worker(new URL('./issuer.worker.js', import.meta.url));
  clearTimeout(idle?.timer);
  idle = undefined;
  worker.ref();
  worker.postMessage(request);
  // If this rejects, the thread has ended.
  const [issued] = (await once(worker, 'message')) as [Issued];
  worker.unref();
  endIdleThread();
  idle = { worker, timer: setTimeout(endIdleThread, IDLE_MS).unref() };
  return issued;
}

function endIdleThread(): void {
  clearTimeout(idle?.timer);
  void idle?.worker.terminate();
  idle = undefined;
}
