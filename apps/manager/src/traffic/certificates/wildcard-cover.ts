/** Decides whether a name can rely on a wildcard certificate instead of ordering its own. Pure. */
import type { Certificate } from './certificate-tables.js';
import { suitsDirectory } from './known-cas.js';

export interface AcmeState {
  directory: string;
  hasDns: boolean;
  ordersPrivateNames?: true | undefined;
  hasFailed(name: string): boolean;
}

export interface WildcardCover {
  /** Whether to order or renew the wildcard, even if no route has that name. */
  isOrdered: boolean;
  /** `ready`: serve the wildcard. `coming`: wait for its order. `none`: the name needs its own certificate. */
  state: 'ready' | 'coming' | 'none';
}

export function wildcardCover(
  {
    name,
    certificate,
    isRouted,
  }: { name: string; certificate: Readonly<Certificate> | undefined; isRouted: boolean },
  acme: AcmeState | undefined,
  nowMs: number,
): WildcardCover {
  const isOrdered = acme?.hasDns === true && (isRouted || certificate !== undefined);
  // If the wildcard is not renewed, its names have the second half of the remaining time to get their own certificates.
  const isReady =
    certificate?.acme !== undefined &&
    nowMs < (certificate.acme.renewAtMs + certificate.notAfterMs) / 2 &&
    (acme === undefined || suitsDirectory(certificate, acme.directory));
  if (isReady) return { isOrdered, state: 'ready' };
  return { isOrdered, state: isOrdered && !acme.hasFailed(name) ? 'coming' : 'none' };
}
