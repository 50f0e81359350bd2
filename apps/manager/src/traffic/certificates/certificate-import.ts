/** Stores a certificate that another ACME client ordered. It is then served and renewed like those that the cluster ordered. */
import { invalidArgument, type Change, type ClusterView, type IdSource } from '#libs/model';
import { readSiteCertificate } from '#libs/pki';
import { X509Certificate } from 'node:crypto';
import { twoThirdsOf } from './certificate-plan.js';
import { acmeSettingsOf, certificateTable, orderTable } from './certificate-tables.js';
import type { ImportedCertificateDto } from './certificates.dto.js';
import { importedDirectory, kindOfCa } from './known-cas.js';

/** The limit of Let's Encrypt. */
const namesMax = 100;

export function planImport(
  view: ClusterView,
  pem: string,
  nowMs: number,
  newId: IdSource,
): ImportedCertificateDto & { changes: Change[] } {
  const nothing = { names: [], warnings: [], changes: [] };
  const certificate = readSiteCertificate(pem);
  const { subjects, notBeforeMs, notAfterMs } = certificate;
  if (subjects.length === 0 || subjects.length > namesMax)
    throw invalidArgument(`it must have 1 to ${namesMax} host names`);
  if (nowMs < notBeforeMs) throw invalidArgument('it is not valid yet');
  if (nowMs >= notAfterMs) return { ...nothing, outcome: 'skipped', reason: 'it has expired' };
  if (new X509Certificate(certificate.pem).issuer.includes('(STAGING)'))
    return { ...nothing, outcome: 'skipped', reason: 'it is from a staging CA, which browsers do not trust' };

  const currentOf = (name: string) => certificateTable.find(view, 'acmeName', name);
  const names = [...new Set(subjects)].filter((name) => {
    const current = currentOf(name);
    return !current || current.notAfterMs < notAfterMs || kindOfCa(current.acme!.directory) === 'staging';
  });
  if (names.length === 0)
    return { ...nothing, outcome: 'kept', reason: 'the cluster has one that is valid at least as long' };
  // One row for each name, because names are renewed one by one. DNS-01 is the challenge that a new name tries first.
  const renewal = {
    directory: importedDirectory,
    challengeType: 'dns-01',
    renewAtMs: twoThirdsOf(certificate),
  } as const;
  const changes = names.flatMap((name) => {
    const current = currentOf(name);
    return [
      ...(current ? [certificateTable.delete(current.id)] : []),
      certificateTable.put({
        ...certificate,
        id: newId<never>(),
        issuer: 'acme',
        names: current?.names ?? [],
        acme: { name, ...renewal },
      }),
      ...(orderTable.rows(view).get(name) ? [orderTable.delete(name)] : []),
    ];
  });
  return { outcome: 'imported', names, warnings: renewalWarnings(view, names), changes };
}

function renewalWarnings(view: ClusterView, names: readonly string[]): string[] {
  const settings = acmeSettingsOf(view);
  if (settings === undefined)
    return [
      'ACME is off, so the certificates will not be renewed. Turn it on with "enxame gateway acme --email ADDRESS"',
    ];
  const warnings: string[] = [];
  if (kindOfCa(settings.directory) !== 'public')
    warnings.push(`the certificates will be renewed by ${settings.directory}, which browsers may not trust`);
  if (settings.dns === undefined && names.some((name) => name.startsWith('*.')))
    warnings.push('wildcard certificates are renewed only with DNS-01: run "enxame gateway acme" with --dns');
  return warnings;
}
