/** When a node's certificates and NATS credentials expire. */
import { X509Certificate } from 'node:crypto';
import { readFile, stat } from 'node:fs/promises';
import { type ExpiryKind, expiryOf, type Validity } from '../../api/expiry/expiry.ts';
import type { ExpirySource } from '../../monitoring/outlook/expiry-watch.ts';
import type { ServerCertificate } from '../../api/transports/fastify-https.ts';
import type { NodeSettings } from '../settings/table.ts';

type Settings = Pick<NodeSettings, 'nodeName'> &
  Partial<Pick<NodeSettings, 'natsTlsCert' | 'natsTlsCa' | 'natsCreds' | 'jetstreamCreds'>>;

/** The certificates being served, which differ from their files after an invalid renewal. */
export type ServedCertificates = Readonly<Record<'http' | 'cluster', Pick<ServerCertificate, 'pair'> | null>>;

export function credentialExpiries(settings: Settings, { http, cluster }: ServedCertificates): readonly ExpirySource[] {
  const { nodeName, natsTlsCert, natsTlsCa, natsCreds, jetstreamCreds } = settings;
  const source =
    (kind: ExpiryKind, read: () => Promise<Validity | undefined>): ExpirySource =>
    async () => {
      const validity = await read();
      return validity === undefined ? [] : [expiryOf(kind, nodeName, validity)];
    };
  return [
    source('http-certificate', async () => chainValidity(http?.pair.cert ?? '')),
    source('cluster-certificate', async () => chainValidity(cluster?.pair.cert ?? '')),
    source('nats-certificate', async () => chainValidity(await textOf(natsTlsCert))),
    source('nats-ca', async () => caValidity(await textOf(natsTlsCa), await textOf(natsTlsCert))),
    source('nats-credentials', async () => jwtValidity(await textOf(natsCreds))),
    source('jetstream-credentials', async () => jwtValidity(await textOf(jetstreamCreds))),
  ];
}

/** Reading a pipe for a second time would block. */
async function textOf(file = ''): Promise<string> {
  return file !== '' && (await stat(file)).isFile() ? readFile(file, 'latin1') : '';
}

/** An intermediate certificate can expire before the leaf. */
function chainValidity(pem: string): Validity | undefined {
  return earliestFirst(certificatesIn(pem))[0];
}

/** A bundle may keep retired CAs. The issuer of the node's own certificate matters, or else the last one to expire. */
function caValidity(bundle: string, ownChain: string): Validity | undefined {
  const [authorities, own] = [certificatesIn(bundle), certificatesIn(ownChain)];
  const issuers = authorities.filter((authority) => own.some((certificate) => certificate.checkIssued(authority)));
  return earliestFirst(issuers.length > 0 ? issuers : authorities).at(-1);
}

function certificatesIn(pem: string): readonly X509Certificate[] {
  return (pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? []).map(
    (block) => new X509Certificate(block),
  );
}

function earliestFirst(certificates: readonly X509Certificate[]): readonly Validity[] {
  return certificates
    .map(({ validFrom, validTo }) => ({ issuedMs: Date.parse(validFrom), expiresMs: Date.parse(validTo) }))
    .sort((left, right) => left.expiresMs - right.expiresMs);
}

function jwtValidity(credentials: string): Validity | undefined {
  const claims = /^\s*eyJ[\w-]+\.([\w-]+)\./m.exec(credentials)?.[1];
  if (claims === undefined) return undefined;
  const { iat, exp }: Readonly<Record<string, unknown>> = JSON.parse(Buffer.from(claims, 'base64url').toString());
  if (typeof exp !== 'number' || exp <= 0) return undefined;
  return { issuedMs: typeof iat === 'number' ? iat * 1_000 : 0, expiresMs: exp * 1_000 };
}
