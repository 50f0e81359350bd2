/** Decides which certificate serves each name, which the cluster's CA must issue, and which come from ACME. Pure. */
import { defaultCertificateId } from '#libs/model';
import { coversName, type SiteCertificate } from '#libs/pki';
import { isIP } from 'node:net';
import type { Certificate } from './certificate-tables.js';
import { kindOfCa } from './known-cas.js';
import type { OwnCertificate } from './own-certificate.js';
import { wildcardCover, type AcmeState } from './wildcard-cover.js';

/** The host names whose certificate is determined by one service. */
export interface Site {
  names: readonly string[];
  own?: OwnCertificate | undefined;
}

export interface PlanInput {
  /** No name appears in more than one site. */
  sites: readonly Site[];
  certificates: readonly Readonly<Certificate>[];
  /** Undefined if ACME is off. */
  acme: AcmeState | undefined;
  nowMs: number;
}

export interface CertificatePlan {
  /** The stored certificates to keep, with the names that they serve now. All others are deleted. */
  kept: Map<string, string[]>;
  /** Users' certificates that are not stored yet. */
  added: { certificate: SiteCertificate; names: string[] }[];
  /** The names of each new certificate from the cluster's CA. An empty list is the default certificate. */
  issued: string[][];
  /** Names that should have a certificate from ACME, whether or not they have one. */
  acmeNames: Set<string>;
  /** Names that need no order, because a wildcard covers them or is about to. */
  coveredNames: Set<string>;
  problems: Map<string, string>;
}

/**
 * Each name normally gets its own certificate, because a certificate reveals its names to every client. But HAProxy
 * loads all certificates at every reload, so beyond `fromCount` certificates, names share them. `namesMax` names of the
 * maximum length fit into one HAProxy command.
 */
const sharing = { fromCount: 200, namesMax: 40 };
const expiryWarningMs = 14 * 24 * 3_600_000;

/** Only a private CA issues certificates for private names, and no CA can reach `localhost`. */
function canOrder(name: string, isPrivateCa: boolean): boolean {
  if (/(^|\.)localhost$/.test(name) || isIP(name) !== 0) return false;
  return isPrivateCa || (name.includes('.') && !/\.(internal|local|home\.arpa)$/.test(name));
}

function isEnding(certificate: SiteCertificate, nowMs: number): boolean {
  return nowMs > Math.max(certificate.notAfterMs - expiryWarningMs, twoThirdsOf(certificate));
}

const day = (atMs: number): string => new Date(atMs).toISOString().slice(0, 10);

export function twoThirdsOf({
  notBeforeMs,
  notAfterMs,
}: Pick<SiteCertificate, 'notBeforeMs' | 'notAfterMs'>): number {
  return Math.round(notBeforeMs + ((notAfterMs - notBeforeMs) * 2) / 3);
}

export function planCertificates({ sites, certificates, acme, nowMs }: PlanInput): CertificatePlan {
  const plan: CertificatePlan = {
    kept: new Map(),
    added: [],
    issued: [],
    acmeNames: new Set(),
    coveredNames: new Set(),
    problems: new Map(),
  };
  const stored = sortStored(certificates, nowMs);
  for (const { id } of stored.fromAcme.values()) plan.kept.set(id, []);
  const added = new Map<string, CertificatePlan['added'][number]>();
  const missing: string[] = [];
  const serve = (name: string, id: string | undefined): void => {
    if (id === undefined) missing.push(name);
    else if (plan.kept.has(id)) plan.kept.get(id)!.push(name);
    else plan.kept.set(id, [name]);
  };
  const serveOwn = (name: string, certificate: SiteCertificate): void => {
    const { pem } = certificate;
    if (stored.ownByPem.has(pem)) serve(name, stored.ownByPem.get(pem));
    else if (added.has(pem)) added.get(pem)!.names.push(name);
    else added.set(pem, { certificate, names: [name] });
  };
  const routed = new Set(sites.flatMap(({ names, own }) => (own ? [] : names)));
  const isPrivateCa = acme?.ordersPrivateNames === true && kindOfCa(acme.directory) === 'private';

  for (const site of sites) {
    const { certificate, problem } = judgeOwn(site, nowMs);
    for (const name of site.names) {
      const isCovered = certificate !== undefined && coversName(certificate.subjects, name);
      const parent = name.replace(/^[^.]+/, '*');
      const wildcard = {
        name: parent,
        certificate: stored.fromAcme.get(parent),
        isRouted: routed.has(parent),
      };
      const cover = parent === name ? undefined : wildcardCover(wildcard, acme, nowMs);
      const fromAcme =
        cover?.state === 'ready' ? wildcard.certificate : (stored.fromAcme.get(name) ?? wildcard.certificate);
      const automatic = fromAcme?.id ?? stored.fromCluster.get(name);
      if (problem !== undefined && (isCovered || certificate === undefined)) plan.problems.set(name, problem);
      if (isCovered) serveOwn(name, certificate);
      else if (site.own !== undefined && certificate === undefined) {
        // A bad replacement must not take down a site, so keep serving its previous certificate.
        serve(name, stored.ownByName.get(name) ?? automatic);
      } else {
        serve(name, automatic);
        if (acme === undefined && fromAcme && isEnding(fromAcme, nowMs))
          plan.problems.set(
            name,
            `the certificate expires on ${day(fromAcme.notAfterMs)}, and ACME is off. To renew it, run "enxame gateway acme --email ADDRESS"`,
          );
        if (acme === undefined || !canOrder(name, isPrivateCa)) continue;
        if (cover?.isOrdered) plan.acmeNames.add(parent);
        if (cover && cover.state !== 'none') plan.coveredNames.add(name);
        else if (acme.hasDns || !name.startsWith('*.')) plan.acmeNames.add(name);
        else plan.problems.set(name, wildcardProblem);
      }
    }
  }

  plan.added = [...added.values()];
  plan.issued = groupsOf(missing, plan.kept, stored.clusterIds);
  if (stored.hasDefault) plan.kept.set(defaultCertificateId, []);
  else plan.issued.push([]);
  return plan;
}

const wildcardProblem =
  'a wildcard certificate needs the DNS-01 challenge: run "enxame gateway acme" with --dns and --dns-credentials, or set the label enxame.http.certificate';

/** Indexes the stored certificates that may still be served. */
function sortStored(certificates: readonly Readonly<Certificate>[], nowMs: number) {
  const table = (): Map<string, string> => new Map();
  const stored = {
    fromAcme: new Map<string, Readonly<Certificate>>(),
    fromCluster: table(),
    ownByName: table(),
    ownByPem: table(),
  };
  const clusterIds: string[] = [];
  let hasDefault = false;
  for (const certificate of certificates) {
    const { id, issuer, names, acme, pem, notBeforeMs, notAfterMs } = certificate;
    if (issuer === 'secret') {
      stored.ownByPem.set(pem, id);
      for (const name of names) stored.ownByName.set(name, id);
    } else if (acme !== undefined) {
      if (nowMs < notAfterMs) stored.fromAcme.set(acme.name, certificate);
    } else if (notBeforeMs <= nowMs && nowMs < twoThirdsOf(certificate)) {
      if (id === defaultCertificateId) hasDefault = true;
      else clusterIds.push(id);
      for (const name of names) stored.fromCluster.set(name, id);
    }
  }
  return { ...stored, clusterIds, hasDefault };
}

/** Returns the site's own certificate if it can be served, and any problem to report to the user. */
function judgeOwn({ names, own }: Site, nowMs: number): { certificate?: SiteCertificate; problem?: string } {
  if (own === undefined) return {};
  if ('error' in own) return { problem: own.error };
  const { certificate, source } = own;
  const { subjects, notBeforeMs, notAfterMs } = certificate;
  const subject = `the certificate in ${source}`;
  if (!names.some((name) => coversName(subjects, name)))
    return {
      problem: `${subject} does not match any of the service's host names (it covers ${subjects.slice(0, 5).join(', ') || 'no host name'})`,
    };
  if (nowMs < notBeforeMs) return { problem: `${subject} is not valid before ${day(notBeforeMs)}` };
  if (nowMs >= notAfterMs) return { problem: `${subject} expired on ${day(notAfterMs)}. Replace it` };
  return {
    certificate,
    ...(isEnding(certificate, nowMs) && { problem: `${subject} expires on ${day(notAfterMs)}. Replace it` }),
  };
}

/**
 * Groups names into new certificates. When certificates are shared, removes the fullest one that still has room from
 * `kept`, and reissues it with more names.
 */
function groupsOf(
  missing: readonly string[],
  kept: Map<string, string[]>,
  clusterIds: readonly string[],
): string[][] {
  const inUse = clusterIds.filter((id) => kept.has(id));
  if (missing.length === 0 || inUse.length + missing.length <= sharing.fromCount)
    return missing.map((name) => [name]);
  const sizeOf = (id: string): number => kept.get(id)!.length;
  const [fullest] = inUse.filter((id) => sizeOf(id) < sharing.namesMax).sort((a, b) => sizeOf(b) - sizeOf(a));
  const names = [...(fullest === undefined ? [] : kept.get(fullest)!), ...missing];
  if (fullest !== undefined) kept.delete(fullest);
  return Array.from({ length: Math.ceil(names.length / sharing.namesMax) }, (_, index) =>
    names.slice(index * sharing.namesMax, (index + 1) * sharing.namesMax),
  );
}
