/** Finds served certificates that are about to expire although their route shows no error, as when a renewal hangs. Pure. */
import { formatSpan, type ClusterView } from '#libs/model';
import { about, problem, type Identified } from '#libs/status';
import { certificateStatus } from '../../../traffic/certificates/certificate-status.js';
import { certificateTable } from '../../../traffic/certificates/certificate-tables.js';

/** Warn only with a sixth of the certificate's life left, well after its renewal begins with a third left. */
const shareLeftMin = 1 / 6;
const warningMsMax = 14 * 24 * 3_600_000;

export function endingCertificates(view: ClusterView, nowMs: number): Identified[] {
  return [...certificateTable.rows(view).all()].flatMap(({ names: [name], notBeforeMs, notAfterMs }) => {
    const leftMs = notAfterMs - nowMs;
    if (name === undefined || leftMs > Math.min(warningMsMax, (notAfterMs - notBeforeMs) * shareLeftMin))
      return [];
    if (certificateStatus(view, name)?.error !== undefined) return [];
    const expiry = leftMs > 0 ? `expires in ${formatSpan(leftMs)}` : 'has expired';
    return about(
      'expiry',
      { type: 'certificate', name },
      {
        ...problem(`The certificate for ${name} ${expiry} and has not been renewed.`, 'enxame routes'),
        ...(leftMs <= 0 && { severity: 'down' }),
      },
    );
  });
}
