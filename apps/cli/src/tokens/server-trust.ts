/** Decides which CA a manager's certificate is checked against. Nothing secret is sent until that check has passed. */
import { describeError } from '#libs/model';
import { caFingerprint } from '#libs/pki';
import { X509Certificate } from 'node:crypto';
import type { DetailedPeerCertificate, TLSSocket } from 'node:tls';
import { connect } from '../endpoint/endpoint.js';
import { readFileOf, UserError } from '../user-error.js';

export interface TrustOptions {
  ca?: string;
  fingerprint?: string;
}

/**
 * Resolves with the CA to pin, or with undefined if the system's CAs vouch for the server, which is the case for a
 * manager with a public certificate. `inToken` is the fingerprint that the token carries, if there is a token yet.
 */
export async function trustedCa(
  host: string,
  options: TrustOptions,
  inToken: string | undefined,
): Promise<Buffer | undefined> {
  const fingerprint = options.fingerprint === undefined ? inToken : normalized(options.fingerprint);
  const ca = options.ca === undefined ? await caInChain(host, fingerprint) : readFileOf(options.ca);
  const mismatch =
    fingerprint === undefined
      ? `cannot verify ${urlOf(host)}. Give the fingerprint of the cluster's CA with --fingerprint: an admin sees it in "enxame sso status"`
      : `the certificate of ${urlOf(host)} is not from the CA with fingerprint ${fingerprint}, so the token was not sent. ` +
        'Check the address. If the CA was rotated, pass the new fingerprint with --fingerprint. If the manager uses a certificate from another CA, pass that CA with --ca';
  if (ca === undefined && options.fingerprint !== undefined) throw new UserError(mismatch);
  try {
    (await connect({ host, tls: { ca, rejectUnauthorized: true } })).destroy();
    return ca;
  } catch (cause) {
    if ((cause as { code?: string }).code === 'ERR_TLS_CERT_ALTNAME_INVALID') {
      const name = new URL(host).hostname;
      const fix = `On that manager, add ${name} to "api-names" in /etc/enxame/config.json, then restart enxame`;
      throw new UserError(`the certificate of ${urlOf(host)} is not valid for ${name}. ${fix}`, { cause });
    }
    throw new UserError(
      ca === undefined ? mismatch : `cannot verify ${urlOf(host)}: ${describeError(cause)}`,
      { cause },
    );
  }
}

async function caInChain(host: string, fingerprint: string | undefined): Promise<Buffer | undefined> {
  const socket = (await connect({ host, tls: { rejectUnauthorized: false } }).catch((cause: unknown) => {
    const hint =
      'Only managers listen on the API port, and only while a token or a way to log in exists. Also check that no firewall blocks the port';
    throw new UserError(`cannot connect to ${urlOf(host)}: ${describeError(cause)}. ${hint}`, { cause });
  })) as TLSSocket;
  const chain = new Set<DetailedPeerCertificate>();
  // Stop at a certificate that repeats, because a root is its own issuer.
  for (
    let next = socket.getPeerCertificate(true);
    next?.raw && !chain.has(next);
    next = next.issuerCertificate
  )
    chain.add(next);
  socket.destroy();
  const pem = [...chain]
    .map(({ raw }) => new X509Certificate(raw).toString())
    .find((each) => caFingerprint(each) === fingerprint);
  return pem === undefined ? undefined : Buffer.from(pem);
}

/** Also accepts the form that openssl prints. */
function normalized(fingerprint: string): string {
  const hex = fingerprint.toLowerCase().replace(/^sha256:|:/g, '');
  if (!/^[0-9a-f]{64}$/.test(hex))
    throw new UserError('--fingerprint must be "sha256:" followed by 64 hex digits');
  return `sha256:${hex}`;
}

function urlOf(host: string): string {
  return host.replace('tcp://', 'https://');
}
