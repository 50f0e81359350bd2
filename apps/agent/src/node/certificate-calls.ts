/** Calls of a node to the managers of its cluster: for their root, and for certificates. */
import { EnxameError } from '#libs/model';
import { ca, callUnary, createRpcClient, type ClientTls } from '#libs/rpc';
import { callTimeoutMs, type IssuedPems } from './own-manager.js';

/** host:port; each attempt asks the next one. */
export function managerInTurn({ managers }: { managers(): readonly string[] }, attempt: number): string {
  const known = managers();
  const target = known[attempt % known.length];
  if (target === undefined)
    throw new EnxameError('unavailable', 'cannot request a certificate: no manager address is known');
  return target;
}

/** Root certificate that a server shows, to be checked before it is trusted. */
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

/** `tls` says what the caller shows: its present certificate, or none with a join token. */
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
