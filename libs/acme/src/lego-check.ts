/**
 * Checks that lego is installed, supports the DNS provider and finds the provider's variables. `lego dnshelp` is not
 * enough: Debian's lego lists providers that it was built without. So lego is made to start an order with a fake CA on
 * loopback, and is stopped once it has set up the provider.
 */
import { createCertificateRequest, createRootCa, issueApiCertificate } from '#libs/pki';
import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { installAdvice, orderWithLego, type LegoOrder } from './lego.js';

const timeoutMs = 20_000;

/** Throws if the check fails. Only a real order shows whether the provider accepts the credentials. */
export async function checkLego({
  dns,
  folder,
  nowMs,
}: Pick<LegoOrder, 'dns' | 'folder'> & { nowMs: number }): Promise<void> {
  const { HETZNER_API_TOKEN: token, HETZNER_API_TOKEN_FILE: tokenFile } = dns.credentials;
  if (dns.provider === 'hetzner' && !token && !tokenFile)
    throw new Error(
      'set HETZNER_API_TOKEN to a token from the Hetzner Console. The API that took HETZNER_API_KEY was closed in May 2026',
    );
  const ca = await createRootCa({ nowMs });
  const own = await issueApiCertificate({ ca, names: ['127.0.0.1'], nowMs });
  const { keyPem, requestPem } = await createCertificateRequest(undefined, ['check.invalid']);
  const ordered = new AbortController();
  const server = createServer({ key: own.keyPem, cert: own.certificatePem }, (request, response) => {
    // lego reads the directory, then sets up the provider, and only then asks for a nonce.
    if (request.url !== '/') return ordered.abort();
    response.end(
      JSON.stringify({ newNonce: `${url}nonce`, newAccount: `${url}account`, newOrder: `${url}order` }),
    );
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const account = { directory: url, email: 'check@check.invalid', keyPem, caPem: ca.certificatePem };
  try {
    await orderWithLego({
      account,
      accountUrl: `${url}account`,
      dns,
      requestPem,
      folder,
      timeoutMs,
      signal: ordered.signal,
    });
  } catch (error) {
    if (ordered.signal.aborted) return;
    // lego has no error codes.
    const isTooOld = /unrecognized DNS provider|missing: HETZNER_API_KEY/.test((error as Error).message);
    throw isTooOld
      ? new Error(
          `the installed lego does not support it. Check the provider's code with "lego dnshelp". ${installAdvice}`,
        )
      : error;
  } finally {
    server.close().closeAllConnections();
  }
}
