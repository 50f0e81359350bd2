/** When a name is ordered, tried again and renewed, and with which challenge. Pure. */
import type { RenewalWindow } from '#libs/acme';
import type { ClusterView } from '#libs/model';
import {
  certificateTable,
  orderTable,
  type AcmeSettings,
  type Certificate,
  type ChallengeType,
} from './certificate-tables.js';

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;
const dayMs = 24 * hourMs;

export type AcmeWork = 'order' | 'ask-about-renewal';

export function dueWork(
  view: ClusterView,
  settings: Readonly<AcmeSettings>,
  name: string,
  nowMs: number,
): AcmeWork | undefined {
  const acme = certificateTable.find(view, 'acmeName', name)?.acme;
  // A certificate from another directory, such as a staging one, is replaced at once.
  if (acme?.directory === settings.directory && nowMs < acme.renewAtMs)
    return acme.checkAtMs !== undefined && nowMs >= acme.checkAtMs ? 'ask-about-renewal' : undefined;
  return nowMs >= (orderTable.rows(view).get(name)?.retryAtMs ?? 0) ? 'order' : undefined;
}

/**
 * 5, 20 and 80 minutes, then 6 hours. An attempt can fail two validations, and Let's Encrypt allows five per name and hour.
 * `retryAfterMs` is what the CA asked for.
 */
export function retryDelayMs(failures: number, retryAfterMs = 0): number {
  return Math.max(
    Math.min(5 * minuteMs * 4 ** (failures - 1), 6 * hourMs),
    Math.min(retryAfterMs, 7 * dayMs),
  );
}

/** For a name that does not resolve. Looking costs the CA nothing, and the user may be waiting. */
export function lookupDelayMs(failures: number): number {
  return Math.min(5_000 * 2 ** (failures - 1), 5 * minuteMs);
}

/** Keeps a wrong clock or a CA that always says "now" from causing one order after another, and renews before expiry. */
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

/** In the order to try them. `gatewayPorts` has the ports of each running gateway: the CA may reach any of them. */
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
