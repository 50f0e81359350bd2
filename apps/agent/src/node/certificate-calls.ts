/** Calls from a node to its cluster's managers, for the root certificate and for node certificates. */
import { EnxameError } from '#libs/model';
import { ca, callUnary, createRpcClient, type ClientTls } from '#libs/rpc';
import { callTimeoutMs, type IssuedPems } from './own-manager.js';

/** Returns a manager's host:port. Each attempt gets the next manager. */
export function managerInTurn({ managers }: { managers(): readonly string[] }, attempt: number): string {
  const known = managers();
  const target = known[attempt % known.length];
  if (target === undefined)
    throw new EnxameError('unavailable', 'cannot request a certificate: no manager address is known');
  return target;
}

/** Fetches a server's root certificate. The caller must verify it before trusting it. */
export async function rootShownBy(target: string): Promise<string> {
  const { rootCertificatePem } = await callCa(target, { kind: 'unverified' }, (client) =>
    callUnary<ca.RootCertificateRequest, ca.RootCertificateReply>(
      client.getRootCertificate.bind(client),
      {},
      { timeoutMs: callTimeoutMs },
    ),
  );
  return rootCertificatePem;
}

/**
 * Requests a certificate. `tls` has the caller's current certificate, unless the request itself has that certificate or
 * a join token.
 */
export function issuedBy(target: string, tls: ClientTls, request: ca.IssueRequest): Promise<IssuedPems> {
  return callCa(target, tls, (client) =>
    callUnary<ca.IssueRequest, ca.IssueReply>(client.issueCertificate.bind(client), request, {
      timeoutMs: callTimeoutMs,
    }),
  );
}

async function callCa<Reply>(
  target: string,
  tls: ClientTls,
  call: (client: ca.CertificateAuthorityClient) => Promise<Reply>,
): Promise<Reply> {
  const client = createRpcClient(ca.CertificateAuthorityClient, target, tls);
  try {
    return await call(client);
  } finally {
    client.close();
  }
}
