/** A Kubernetes cluster on 127.0.0.1: the real control plane from the PATH, and a fake node. */
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type BrokerProcess, startBroker } from '../brokers/broker.ts';
import { makeCertificates } from '../helpers/certificates.ts';
import { temporaryDirectory, until } from '../helpers/dev-node.ts';
import { freePort } from '../helpers/free-port.ts';
import { Kubelet } from './kubelet.ts';
import { KubernetesApi } from './kubernetes-api.ts';

export interface KubernetesCluster {
  /** A client with admin permissions. */
  readonly api: KubernetesApi;
  readonly kubelet: Kubelet;
  /** A `KUBECONFIG` file with admin permissions. */
  readonly kubeconfig: string;
  stop(): Promise<void>;
}

/** The other controllers only manage real machines, clouds and certificates. */
const CONTROLLERS = [
  ...[
    'job-controller',
    'ttl-after-finished-controller',
    'garbage-collector-controller',
    'pod-garbage-collector-controller',
  ],
  ...['deployment-controller', 'replicaset-controller', 'statefulset-controller', 'disruption-controller'],
  ...['namespace-controller', 'serviceaccount-controller', 'root-ca-certificate-publisher-controller'],
  'persistentvolume-binder-controller',
];
const TOKEN = 'all-rights';
const START_MS_MAX = 120_000;

export async function startKubernetes(): Promise<KubernetesCluster> {
  const directory = await temporaryDirectory();
  const path = (name: string): string => join(directory, name);
  const ports = await Promise.all(Array.from({ length: 6 }, () => freePort()));
  const [etcdPort = 0, peerPort = 0, serverPort = 0, controllerPort = 0, schedulerPort = 0, kubeletPort = 0] = ports;
  await makeCertificates(directory, 'IP:127.0.0.1');
  await writeFile(path('tokens'), `${TOKEN},admin,admin,system:masters\n`);
  const api = new KubernetesApi(`https://127.0.0.1:${serverPort}`, await readFile(path('ca.crt'), 'utf8'), TOKEN);
  await writeFile(path('kubeconfig'), api.kubeconfig());
  const components: BrokerProcess[] = [];
  const start = async (
    name: string,
    ready: RegExp,
    flags: Readonly<Record<string, string | number>>,
  ): Promise<void> => {
    const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
    components.push(await startBroker({ program: name, args, ready }));
  };

  const etcdUrl = `http://127.0.0.1:${etcdPort}`;
  await start('etcd', /ready to serve client requests/, {
    'data-dir': path('etcd'),
    'listen-client-urls': etcdUrl,
    'advertise-client-urls': etcdUrl,
    'listen-peer-urls': `http://127.0.0.1:${peerPort}`,
    'initial-advertise-peer-urls': `http://127.0.0.1:${peerPort}`,
    'initial-cluster': `default=http://127.0.0.1:${peerPort}`,
    'unsafe-no-fsync': 'true',
  });
  await mkdir(path('certificates'));
  await start('kube-apiserver', /Serving securely/, {
    'etcd-servers': etcdUrl,
    'bind-address': '127.0.0.1',
    'advertise-address': '127.0.0.1',
    'endpoint-reconciler-type': 'none',
    'secure-port': serverPort,
    'cert-dir': path('certificates'),
    'tls-cert-file': path('server.crt'),
    'tls-private-key-file': path('server.key'),
    'token-auth-file': path('tokens'),
    'authorization-mode': 'RBAC',
    'service-account-issuer': 'https://kubernetes.default.svc',
    'service-account-key-file': path('server.crt'),
    'service-account-signing-key-file': path('server.key'),
    'service-cluster-ip-range': '10.0.0.0/24',
  });
  await until(
    'the API server is ready',
    () => api.call('GET', '/api/v1/namespaces/default').catch(() => undefined),
    START_MS_MAX,
  );
  const commonFlags = {
    kubeconfig: path('kubeconfig'),
    'leader-elect': 'false',
    'bind-address': '127.0.0.1',
    'cert-dir': path('certificates'),
  };
  await start('kube-controller-manager', /Serving securely/, {
    ...commonFlags,
    'secure-port': controllerPort,
    controllers: CONTROLLERS.join(),
    'root-ca-file': path('ca.crt'),
    'service-account-private-key-file': path('server.key'),
  });
  await start('kube-scheduler', /Serving securely/, { ...commonFlags, 'secure-port': schedulerPort });
  const account = '/api/v1/namespaces/default/serviceaccounts/default';
  await until('pods can be created', () => api.call('GET', account).catch(() => undefined), START_MS_MAX);
  // Last, because a running kubelet would keep the process alive after a failed start.
  const [key, certificate] = [await readFile(path('server.key')), await readFile(path('server.crt'))];
  const kubelet = new Kubelet({ api, key, certificate, port: kubeletPort, directory: path('volumes') });
  await kubelet.start();
  return {
    ...{ api, kubelet, kubeconfig: path('kubeconfig') },
    stop: async () => {
      kubelet.close();
      for (const component of components.reverse()) await component.stop();
    },
  };
}
