import { createCipheriv, createDecipheriv, createHmac, hkdfSync, randomBytes } from 'node:crypto';

/**
 * Encrypts secrets with keys derived from the cluster key, so that the log, the state and backups hold no plaintext.
 * The secret's name is authenticated too, so a value cannot be decrypted under another name.
 *
 *     version u8 · key id 4 · nonce 12 · tag 16 · AES-256-GCM of the value        in base64
 */
export class SecretBox {
  readonly #keys: readonly Derived[];

  /** The first key encrypts. All keys decrypt. */
  constructor([first, ...others]: readonly [Uint8Array, ...Uint8Array[]]) {
    this.#keys = [first, ...others].map(derive);
  }

  seal(name: string, value: string): string {
    const { id, seal } = this.#first;
    const nonce = randomBytes(NONCE_BYTES);
    const cipher = createCipheriv('aes-256-gcm', seal, nonce).setAAD(Buffer.from(name));
    const body = Buffer.concat([cipher.update(value, 'utf8'), cipher.final()]);
    return Buffer.concat([Buffer.of(VERSION), id, nonce, cipher.getAuthTag(), body]).toString('base64');
  }

  /** Returns undefined if the value is corrupted or was encrypted with an unknown key. */
  open(name: string, sealed: string): string | undefined {
    const bytes = Buffer.from(sealed, 'base64');
    const key = this.#keys.find(({ id }) => id.equals(idIn(bytes)));
    if (bytes[0] !== VERSION || bytes.length < BODY_AT || key === undefined) return undefined;
    const decipher = createDecipheriv('aes-256-gcm', key.seal, bytes.subarray(NONCE_AT, TAG_AT))
      .setAAD(Buffer.from(name))
      .setAuthTag(bytes.subarray(TAG_AT, BODY_AT));
    try {
      return Buffer.concat([decipher.update(bytes.subarray(BODY_AT)), decipher.final()]).toString('utf8');
    } catch {
      return undefined;
    }
  }

  isCurrent(sealed: string): boolean {
    return this.#first.id.equals(idIn(Buffer.from(sealed, 'base64')));
  }

  /** A keyed hash for comparing values. A plain hash of a short value could be brute-forced. */
  fingerprint(value: string): string {
    return createHmac('sha256', this.#first.fingerprint).update(value).digest('hex');
  }

  get #first(): Derived {
    return this.#keys[0] as Derived;
  }
}

interface Derived {
  readonly id: Buffer;
  readonly seal: Buffer;
  readonly fingerprint: Buffer;
}

function derive(clusterKey: Uint8Array): Derived {
  const part = (purpose: string, bytes: number): Buffer =>
    Buffer.from(hkdfSync('sha256', clusterKey, '', `carillon secrets: ${purpose}`, bytes));
  return { id: part('id', ID_BYTES), seal: part('seal', 32), fingerprint: part('fingerprint', 32) };
}

function idIn(sealed: Buffer): Buffer {
  return sealed.subarray(ID_AT, NONCE_AT);
}

const VERSION = 1;
const ID_BYTES = 4;
const NONCE_BYTES = 12;
const ID_AT = 1;
const NONCE_AT = ID_AT + ID_BYTES;
const TAG_AT = NONCE_AT + NONCE_BYTES;
const BODY_AT = TAG_AT + 16;
