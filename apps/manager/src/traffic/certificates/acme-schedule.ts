/** Decides when a name's certificate is ordered, retried and renewed, and with which challenge. Pure. */
import type { RenewalWindow } from '#libs/acme';
import { backoffMs, type ClusterView } from '#libs/model';
import {
  certificateTable,
  orderTable,
  type AcmeSettings,
  type Certificate,
  type ChallengeType,
  type Order,
} from './certificate-tables.js';
import { suitsDirectory } from './known-cas.js';

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;
const dayMs = 24 * hourMs;

export type AcmeWork = 'order' | 'order-if-moved' | 'ask-about-renewal';

export function dueWork(
  view: ClusterView,
  settings: Readonly<AcmeSettings>,
  name: string,
  nowMs: number,
): AcmeWork | undefined {
  const acme = certificateTable.find(view, 'acmeName', name)?.acme;
  if (acme && suitsDirectory({ acme }, settings.directory) && nowMs < acme.renewAtMs)
    return acme.checkAtMs !== undefined && nowMs >= acme.checkAtMs ? 'ask-about-renewal' : undefined;
  const order = orderTable.rows(view).get(name);
  if (nowMs >= (order?.retryAtMs ?? 0)) return 'order';
  return order?.failedAddresses && 'order-if-moved';
}

/**
 * A retry delay that stays within Let's Encrypt's limit. One attempt can fail two validations, and the CA allows five
 * failures per name, plus one more every 12 minutes.
 */
const sustainableDelayMs = 30 * minuteMs;

interface Failure {
  /** The CA was busy or unreachable, so the attempt counted against no limit. */
  isOutage?: boolean;
  /** The delay that the CA asked for. */
  retryAfterMs?: number | undefined;
  /** The time until the name's certificate expires. */
  remainingMs?: number | undefined;
}

/**
 * Returns 5, 20 and 80 minutes for the first failures, and at most 6 hours, or less as the certificate nears expiry.
 * During an outage, the delay grows from 15 seconds to 15 minutes. The CA may ask for longer, up to 7 days.
 */
export function retryDelayMs(
  failures: number,
  { isOutage, retryAfterMs = 0, remainingMs = Infinity }: Failure = {},
): number {
  const growth = 4 ** (failures - 1);
  const delayMs = isOutage
    ? Math.min(15_000 * growth, 15 * minuteMs)
    : Math.min(5 * minuteMs * growth, 6 * hourMs, Math.max(Math.round(remainingMs / 4), sustainableDelayMs));
  return Math.max(delayMs, Math.min(retryAfterMs, 7 * dayMs));
}

/**
 * False during the first quick retries at a busy CA. The names covered by a wildcard wait for those retries, instead of
 * sending the CA more orders.
 */
export function isStalled({ retryAtMs = 0, updatedAtMs }: Pick<Order, 'retryAtMs' | 'updatedAtMs'>): boolean {
  return retryAtMs - updatedAtMs > 2 * minuteMs;
}

/**
 * True if validation has failed at three or more sets of addresses. A CDN may return different ones at every lookup,
 * and an order for each would use up the CA's rate limits.
 */
export const keepsMoving = (failedAddresses: readonly string[] = []): boolean => failedAddresses.length >= 3;

/** How often a name that failed validation is looked up, to notice that its DNS record has changed. */
export function moveCheckDelayMs(failedAddresses: readonly string[]): number {
  return keepsMoving(failedAddresses) ? sustainableDelayMs : 10_000;
}

/**
 * The delay before another lookup of a name that does not resolve. It is short, because a lookup does not involve the
 * CA and the user may be waiting.
 */
export function lookupDelayMs(failures: number): number {
  return backoffMs({ first: 5_000, max: 30_000 }, failures);
}

/**
 * Clamps a renewal time, so that the renewal happens before expiry, and so that a wrong clock or a CA that always says
 * "now" cannot cause a loop of orders.
 */
export function boundedRenewal(
  atMs: number,
  { notBeforeMs, notAfterMs }: Pick<Certificate, 'notBeforeMs' | 'notAfterMs'>,
  issuedAtMs: number,
): number {
  const tenthMs = (notAfterMs - notBeforeMs) / 10;
  return Math.round(Math.max(Math.min(atMs, notAfterMs - tenthMs), issuedAtMs + Math.min(tenthMs, hourMs)));
}

/** RFC 9773, 4.2: a random time in the window, so that renewals are spread. `fraction` is in [0, 1). */
export function renewalIn(
  { startMs, endMs, retryAfterMs = 6 * hourMs }: RenewalWindow,
  certificate: Pick<Certificate, 'notBeforeMs' | 'notAfterMs' | 'createdAtMs'>,
  { nowMs, fraction }: { nowMs: number; fraction: number },
): { renewAtMs: number; checkAtMs: number } {
  return {
    renewAtMs: boundedRenewal(startMs + (endMs - startMs) * fraction, certificate, certificate.createdAtMs),
    checkAtMs: nowMs + Math.min(Math.max(retryAfterMs, minuteMs), dayMs),
  };
}

/**
 * Returns the challenge types in the order to try them. `gatewayPorts` lists the ports of each running gateway, because
 * the CA may reach any of them.
 */
export function challengeTypesFor(options: {
  name: string;
  hasDns: boolean;
  gatewayPorts: readonly (readonly number[])[];
  lastSuccess: ChallengeType | undefined;
}): ChallengeType[] {
  const { name, hasDns, gatewayPorts, lastSuccess } = options;
  const share = (port: number): number =>
    name.startsWith('*.') ? 0 : gatewayPorts.filter((ports) => ports.includes(port)).length;
  const shares: [ChallengeType, number][] = [
    ['dns-01', hasDns ? Number.MAX_SAFE_INTEGER : 0],
    ['http-01', share(80)],
    ['tls-alpn-01', share(443)],
  ];
  return shares
    .filter(([, count]) => count > 0)
    .sort(([a, ofA], [b, ofB]) => Number(b === lastSuccess) - Number(a === lastSuccess) || ofB - ofA)
    .map(([type]) => type);
}
