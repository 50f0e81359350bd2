/** Reads the certificates in Traefik's `acme.json`. The account's key is left in the file. Pure. */
import { decodeText } from '#libs/model';
import { UserError } from '../user-error.js';

export interface StoredCertificate {
  /** Traefik's main domain, for messages. */
  name: string;
  /** The chain, then the key. */
  pem: string;
}

export function readAcmeJson(bytes: Uint8Array, file: string): StoredCertificate[] {
  let root: unknown;
  try {
    root = JSON.parse(decodeText(bytes).trim() || '{}');
  } catch {
    // Drop the parser's message, because it would quote the file, which holds private keys.
    throw new UserError(`${file} is not valid JSON. Expected Traefik's acme.json`);
  }
  // Traefik 2 and 3 keep a list for each certificate resolver. Traefik 1.7 has one list, and capitalizes every field.
  const entries = [root, ...Object.values(root ?? {})].flatMap((resolver): unknown[] => {
    const list = fieldOf(resolver, 'certificates');
    return Array.isArray(list) ? list : [];
  });
  if (entries.length === 0)
    throw new UserError(`${file} contains no certificates. Expected Traefik's acme.json`);
  return entries.map((entry, index) => ({
    name: textOf(fieldOf(entry, 'domain'), 'main').replace(/\p{Cc}/gu, '') || `certificate ${index + 1}`,
    pem: ['certificate', 'key']
      .map((name) => Buffer.from(textOf(entry, name), 'base64').toString())
      .join('\n'),
  }));
}

function fieldOf(object: unknown, name: string): unknown {
  return Object.entries(object ?? {}).find(([key]) => key.toLowerCase() === name)?.[1];
}

function textOf(object: unknown, name: string): string {
  const value = fieldOf(object, name);
  return typeof value === 'string' ? value : '';
}
