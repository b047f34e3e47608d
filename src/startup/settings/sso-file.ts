/** Parses and validates the file of `--sso-file`. Unknown keys are errors, so that a typo cannot widen access. */

import { BlockList, isIP } from 'node:net';
import { networkInterfaces } from 'node:os';
import { ACCESS_OPERATIONS } from '../../api/access/definitions.ts';
import { readScope } from '../../api/access/scope-parser.ts';
import {
  isUserName,
  type OidcConfig,
  type RoleMapping,
  SESSION_MS_MAX,
  type SsoConfig,
  type TrustedProxy,
  USER_NAME_SYNTAX,
} from '../../api/access/sso-config.ts';
import { oneOf } from '../../api/query-parsers.ts';
import { isLoopbackHost } from '../../api/transports/http-guard.ts';
import type { ValidationError } from '../../base/errors.ts';
import { ROLES, type Role } from '../../jobs/role.ts';
import { isJsonMap, type Json, type JsonMap } from '../../jobs/values/field-types.ts';
import { duration } from './parsers.ts';

export interface SsoInput {
  readonly publicUrl: string;
  /** Returns the content of a secret file, or undefined after recording an error. */
  readonly readSecret: (field: string, path: string, kind: 'password' | 'token') => Promise<string | undefined>;
  readonly faults: ValidationError[];
  readonly warnings: string[];
}

const MAPPINGS_MAX = 1_000;

/** The result must not be used if errors were recorded. */
export async function readSsoConfig(document: Json, input: SsoInput): Promise<SsoConfig> {
  const file = new Section('sso-file', document, input.faults, ['oidc', 'proxy', 'roles']);
  const { oidc, proxy, roles } = file.values;
  if (oidc === undefined && proxy === undefined) file.fail('oidc', 'oidc, proxy or both', 'is missing');
  const isList = Array.isArray(roles) && roles.length <= MAPPINGS_MAX;
  if (!isList) file.fail('roles', `a list of up to ${MAPPINGS_MAX}, such as [{"group": "ops", "role": "admin"}]`);
  const config: SsoConfig = {
    oidc: oidc === undefined ? null : await readOidc(oidc, input),
    proxy: proxy === undefined ? null : await readProxy(proxy, input),
    roles: isList ? roles.map((one: Json, index) => readMapping(`sso-file.roles[${index}]`, one, input.faults)) : [],
  };
  const acceptsAnyEmail = config.oidc?.nameClaim === 'email' && !config.oidc.requiresVerifiedEmail;
  if (acceptsAnyEmail && config.roles.some(({ user }) => user !== undefined))
    input.warnings.push(
      "sso-file.oidc.require_verified_email is false and roles has a user entry: anyone who can change their email address at the provider can take that user's role",
    );
  return config;
}

const OIDC_KEYS = [
  'issuer',
  'client_id',
  'client_secret_file',
  'client_auth',
  'scopes',
  'name_claim',
  'require_verified_email',
  'groups_claim',
  'session_lifetime',
];

async function readOidc(given: Json, { publicUrl, readSecret, faults, warnings }: SsoInput): Promise<OidcConfig> {
  const oidc = new Section('sso-file.oidc', given, faults, OIDC_KEYS);
  const issuer = oidc.text('issuer', 'an https:// URL, or http:// on loopback', undefined, isSecureUrl);
  const secretFile = oidc.text('client_secret_file', 'a file', '');
  const readLifetime = duration(1_000, SESSION_MS_MAX);
  const lifetime = oidc.text(
    'session_lifetime',
    'a duration from 1s to 720h',
    '8h',
    (text) => readLifetime(text) !== undefined,
  );
  const auth = oidc.text('client_auth', 'client_secret_basic or client_secret_post', 'client_secret_basic', (text) =>
    /^client_secret_(basic|post)$/.test(text),
  );
  const scopes = oidc.list('scopes', 'a list such as ["email", "profile"]', ['email', 'profile'], (text) =>
    /^[!-~]+$/.test(text),
  );
  if (publicUrl === '' || /[?#]/.test(publicUrl)) {
    const allowed = 'the address at which browsers reach the cluster, such as https://carillon.example.org';
    faults.push({ field: 'public-url', value: undefined, allowed, message: 'is required with oidc in sso-file' });
  } else if (!isSecureUrl(publicUrl))
    warnings.push('--public-url is not https://, so sessions cross the network in clear text');
  return {
    issuer,
    clientId: oidc.text('client_id', 'the client ID from the provider'),
    clientSecret:
      secretFile === ''
        ? null
        : ((await readSecret(`${oidc.path}.client_secret_file`, secretFile, 'password')) ?? null),
    clientAuth: auth as OidcConfig['clientAuth'],
    scopes: [...new Set(['openid', ...scopes])],
    nameClaim: oidc.text('name_claim', 'the name of a claim', 'email'),
    requiresVerifiedEmail: oidc.flag('require_verified_email', true),
    groupsClaim: oidc.text('groups_claim', 'the name of a claim', 'groups'),
    sessionMs: readLifetime(lifetime) ?? 0,
    // Providers compare the redirect URI as text, and the library sends it normalised in the token request.
    publicUrl: URL.canParse(publicUrl) ? new URL(publicUrl).href.replace(/\/$/, '') : '',
  };
}

function isSecureUrl(text: string): boolean {
  if (!URL.canParse(text)) return false;
  const { protocol, hostname, username, password } = new URL(text);
  return username + password === '' && (protocol === 'https:' || (protocol === 'http:' && isLoopbackHost(hostname)));
}

const PROXY_KEYS = ['trusted', 'secret_file', 'user_header', 'groups_header', 'groups_separator'];

async function readProxy(given: Json, { readSecret, faults, warnings }: SsoInput): Promise<TrustedProxy> {
  const proxy = new Section('sso-file.proxy', given, faults, PROXY_KEYS);
  const ranges = new BlockList();
  const trusted = proxy.list(
    'trusted',
    'a list of addresses or ranges, such as ["10.0.0.5", "10.1.0.0/28"]',
    undefined,
    (text) => addRange(ranges, text),
  );
  const trusts = (address: string): boolean => isIP(address) !== 0 && ranges.check(address, familyOf(address));
  const secretFile = proxy.text('secret_file', 'a file', '');
  if (secretFile === '') {
    const own = Object.values(networkInterfaces()).flatMap((some) => some?.map(({ address }) => address) ?? []);
    if (trusted.some((range) => range.startsWith('127.')) || ['127.0.0.1', '::1', ...own].some(trusts)) {
      const message =
        'is required because trusted includes an address of this machine, whose jobs could pose as the proxy';
      proxy.fail('secret_file', 'a file with a secret that the proxy sends as Carillon-Proxy-Secret', message);
    } else
      warnings.push(
        `${proxy.path} has no secret_file: any program at a trusted address, including a job, can act as any user`,
      );
  }
  const header = (key: string, defaultValue: string): string =>
    proxy.text(key, 'a header name', defaultValue, (text) => /^[\w-]+$/.test(text)).toLowerCase();
  return {
    trusts,
    secret: secretFile === '' ? null : ((await readSecret(`${proxy.path}.secret_file`, secretFile, 'token')) ?? null),
    userHeader: header('user_header', 'X-Forwarded-User'),
    groupsHeader: header('groups_header', 'X-Forwarded-Groups'),
    groupsSeparator: proxy.text('groups_separator', 'a text such as , or |', ','),
  };
}

function addRange(ranges: BlockList, text: string): boolean {
  const [, address = '', bits] = /^([^/]+)(?:\/(\d{1,3}))?$/.exec(text) ?? [];
  const bitsMax = isIP(address) === 4 ? 32 : 128;
  if (isIP(address) === 0 || Number(bits) > bitsMax) return false;
  ranges.addSubnet(address, Number(bits ?? bitsMax), familyOf(address));
  return true;
}

function familyOf(address: string): 'ipv4' | 'ipv6' {
  return isIP(address) === 4 ? 'ipv4' : 'ipv6';
}

/** A mapping has the fields of a token, except for its expiry. */
const { expires: _expires, ...GRANT_FIELDS } = ACCESS_OPERATIONS['token-create'].fields;

function readMapping(path: string, given: Json, faults: ValidationError[]): RoleMapping {
  const mapping = new Section(path, given, faults, ['group', 'user', ...Object.keys(GRANT_FIELDS)]);
  const { group, user } = mapping.values;
  if ((group === undefined) === (user === undefined)) mapping.fail('group', 'either group or user');
  const { read: readRole, allowed: roles } = oneOf(...(Object.keys(ROLES) as Role[]));
  const role = readRole(mapping.text('role', roles, undefined, (text) => readRole(text) !== undefined)) ?? 'viewer';
  const limits = readScope(mapping.values, (field, value, allowed, message = 'is not allowed') => {
    faults.push({ field: `${path}.${field}`, value, allowed, message });
  });
  if (limits !== undefined && role === 'admin')
    mapping.fail(
      'role',
      'viewer, runner or operator',
      'cannot be restricted: an admin could create an unrestricted token',
    );
  const grant = { role, ...(limits && { limits }) };
  return user === undefined
    ? { group: mapping.text('group', USER_NAME_SYNTAX, '', isUserName), ...grant }
    : { user: mapping.text('user', USER_NAME_SYNTAX, '', isUserName).toLowerCase(), ...grant };
}

type Check = (text: string) => boolean;

/** One JSON object of the file. A key without a default value is required. */
class Section {
  readonly path: string;
  readonly values: JsonMap;
  readonly #faults: ValidationError[];

  constructor(path: string, given: Json, faults: ValidationError[], keys: readonly string[]) {
    this.path = path;
    this.values = isJsonMap(given) ? given : {};
    this.#faults = faults;
    if (!isJsonMap(given))
      faults.push({ field: path, value: undefined, allowed: 'a JSON object', message: 'is not an object' });
    // Omits the value, which may be a secret that belongs in a file.
    for (const key of Object.keys(this.values).filter((one) => !keys.includes(one)))
      faults.push({ field: `${path}.${key}`, value: undefined, allowed: keys.join(', '), message: 'is unknown' });
  }

  fail(key: string, allowed: string, message?: string): void {
    const value = this.values[key];
    const defaultMessage = value === undefined ? 'is required' : 'is not allowed';
    this.#faults.push({ field: `${this.path}.${key}`, value, allowed, message: message ?? defaultMessage });
  }

  text(key: string, allowed: string, defaultValue?: string, isValid: Check = () => true): string {
    const value = this.values[key];
    if (value === undefined && defaultValue !== undefined) return defaultValue;
    if (typeof value === 'string' && value !== '' && isValid(value)) return value;
    this.fail(key, allowed);
    return '';
  }

  flag(key: string, defaultValue: boolean): boolean {
    const value = this.values[key];
    if (typeof value === 'boolean') return value;
    if (value !== undefined) this.fail(key, 'true or false');
    return defaultValue;
  }

  list(key: string, allowed: string, defaultValue: readonly string[] | undefined, isValid: Check): readonly string[] {
    const value = this.values[key] ?? defaultValue;
    if (Array.isArray(value) && value.length > 0 && value.every((one) => typeof one === 'string' && isValid(one)))
      return value;
    this.fail(key, allowed);
    return [];
  }
}
