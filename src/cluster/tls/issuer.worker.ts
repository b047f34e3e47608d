/** Creates certificates. The thread ends when idle, so that the X.509 library does not stay in the node's memory. */
import 'reflect-metadata';
import { createPublicKey, generateKeyPairSync, type KeyObject, webcrypto } from 'node:crypto';
import { isIP } from 'node:net';
import { parentPort } from 'node:worker_threads';
import * as x509 from '@peculiar/x509';
import { caKeyOf, caPinOf } from './cluster-ca.ts';
import type { Issued, IssueRequest } from './worker-issuer.ts';

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
/** Certificates are valid from 1970, so that a node whose clock is behind accepts them. */
const NOT_BEFORE = new Date(0);
/** RFC 5280's date for a certificate that does not expire. */
const NEVER = new Date('9999-12-31T23:59:59Z');

async function issue({ clusterKey, server }: IssueRequest): Promise<Issued> {
  const caKey = caKeyOf(clusterKey);
  const pkcs8 = caKey.export({ type: 'pkcs8', format: 'der' });
  const signingKey = await webcrypto.subtle.importKey('pkcs8', pkcs8, ALGORITHM, false, ['sign']);
  const caPublicKey = spkiOf(caKey);
  // The two CAs of a key rotation need different names.
  const issuer = `CN=Carillon cluster CA ${caPinOf(clusterKey).slice(0, 16)}`;
  const signed = { issuer, notBefore: NOT_BEFORE, signingAlgorithm: ALGORITHM, signingKey };
  if (server === undefined) {
    const extensions = [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign, true),
      await x509.SubjectKeyIdentifierExtension.create(caPublicKey),
    ];
    const authority = { subject: issuer, publicKey: caPublicKey, notAfter: NEVER, extensions };
    return { cert: pemOf(await x509.X509CertificateGenerator.create({ ...signed, ...authority })), key: '' };
  }
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const names = server.hosts.map((value) => ({ type: isIP(value) === 0 ? ('dns' as const) : ('ip' as const), value }));
  const certificate = await x509.X509CertificateGenerator.create({
    ...signed,
    subject: [{ CN: [server.name] }],
    publicKey: spkiOf(privateKey),
    notAfter: new Date(server.untilMs),
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth, x509.ExtendedKeyUsage.clientAuth]),
      new x509.SubjectAlternativeNameExtension(names),
      await x509.AuthorityKeyIdentifierExtension.create(caPublicKey),
    ],
  });
  return { cert: pemOf(certificate), key: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString() };
}

function spkiOf(privateKey: KeyObject): x509.PublicKey {
  return new x509.PublicKey(createPublicKey(privateKey).export({ type: 'spki', format: 'der' }));
}

function pemOf(certificate: x509.X509Certificate): string {
  return `${certificate.toString('pem').trim()}\n`;
}

// A failure is an unhandled rejection, which ends the thread and reaches the parent as an error.
parentPort?.on('message', async (request: IssueRequest) => parentPort?.postMessage(await issue(request)));
