/** The status of a name's certificate, as shown by `enxame routes` and `enxame status`. Pure. */
import { memoized, type CertificateIssuer, type ClusterView, type TableView } from '#libs/model';
import { certificateTable, orderTable, problemTable, type Certificate } from './certificate-tables.js';

export interface CertificateStatus {
  issuer: CertificateIssuer;
  expiresAtMs: number;
  /** Why the name lacks the right certificate, or why its certificate is not being renewed. */
  error?: string;
}

/** The certificate that gateways serve for each name. */
const certificatesByName = memoized((rows: TableView<Certificate>) => {
  const served = new Map<string, Readonly<Certificate>>();
  for (const row of rows.all()) for (const name of row.names) served.set(name, row);
  return served as ReadonlyMap<string, Readonly<Certificate>>;
});

/** Undefined for a moment after the name's route was created. */
export function certificateStatus(view: ClusterView, name: string): CertificateStatus | undefined {
  const certificate = certificatesByName(certificateTable.rows(view)).get(name);
  if (certificate === undefined) return undefined;
  // Ignore a failed order once the user has supplied a certificate. It is then kept only for its back-off.
  const orders = certificate.issuer === 'secret' ? undefined : orderTable.rows(view);
  const order = orders?.get(name) ?? orders?.get(certificate.acme?.name ?? name);
  const error = problemTable.rows(view).get(name)?.error ?? order?.error;
  return { issuer: certificate.issuer, expiresAtMs: certificate.notAfterMs, ...(error && { error }) };
}
