/** Certificates that start after the time on this machine's clock: either that clock is behind, or the issuer's was ahead. */
import { X509Certificate } from 'node:crypto';

/**
 * Returns an error message if the certificate is not valid yet, and undefined otherwise. `what` names the certificate
 * in the message.
 */
export function notYetValid(what: string, certificatePem: string, nowMs: number): string | undefined {
  const start = new Date(new X509Certificate(certificatePem).validFrom);
  if (start.getTime() <= nowMs) return undefined;
  return `${what} is not valid until ${start.toISOString()}, but this machine's current time is ${new Date(nowMs).toISOString()}`;
}
