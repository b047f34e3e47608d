/**
 * The cluster's certificate authority (CA). Its key is derived from the cluster key, so each server issues its own
 * certificate without coordination. The CA signs only server certificates.
 */
import { createECDH, createPrivateKey, createPublicKey, hkdfSync, type KeyObject, X509Certificate } from 'node:crypto';
import { sha256Hex } from '../../base/hash.ts';

/** The values of the `encryption` setting. */
export const ENCRYPTION_MODES = ['off', 'optional', 'required'] as const;
export type Encryption = (typeof ENCRYPTION_MODES)[number];

/** The order of the P-256 group. */
const ORDER = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n;

/** Derives the CA's P-256 key as in FIPS 186-5, A.2.1: 64 extra bits make the bias of the reduction negligible. */
export function caKeyOf(clusterKey: Uint8Array): KeyObject {
  const seed = Buffer.from(hkdfSync('sha256', clusterKey, '', 'carillon cluster ca', 40));
  const scalar = (BigInt(`0x${seed.toString('hex')}`) % (ORDER - 1n)) + 1n;
  const secret = Buffer.from(scalar.toString(16).padStart(64, '0'), 'hex');
  const curve = createECDH('prime256v1');
  curve.setPrivateKey(secret);
  const point = curve.getPublicKey();
  const [d, x, y] = [secret, point.subarray(1, 33), point.subarray(33)].map((bytes) => bytes.toString('base64url'));
  return createPrivateKey({ format: 'jwk', key: { kty: 'EC', crv: 'P-256', ...({ d, x, y } as object) } });
}

/** Returns the pin of the cluster's CA: the SHA-256 of its public key (SPKI), in hex. It reveals nothing secret. */
export function caPinOf(clusterKey: Uint8Array): string {
  return pinOf(createPublicKey(caKeyOf(clusterKey)));
}

export function pinOf(publicKey: KeyObject): string {
  return sha256Hex(publicKey.export({ type: 'spki', format: 'der' }));
}

/** Whether one of `authorities` (PEM) has signed the certificate (DER). */
export function isSignedBy(certificate: Uint8Array, authorities: readonly string[]): boolean {
  const signed = new X509Certificate(certificate);
  return authorities.some((authority) => signed.verify(new X509Certificate(authority).publicKey));
}
