/** The assignment kinds that bring certificates and challenges to gateways. Other nodes never get a key. */
import { defaultCertificateId, type CertificateItem, type ChallengeItem } from '#libs/model';
import { createHash } from 'node:crypto';
import { gatewayAudience } from '../gateway/gateway-nodes.js';
import type { ItemKind } from '../sessions/index.js';
import { certificateTable, orderTable, type Certificate } from './certificate-tables.js';

/** `ROW-HASH`: an item never changes, so a row with other names is another item. */
function itemOf({ id, names, issuer, pem }: Readonly<Certificate>): CertificateItem | undefined {
  const item = { kind: 'certificates/certificate', id, names, issuer, pem } as const;
  if (id === defaultCertificateId) return item;
  const hash = createHash('sha256').update(names.join()).digest('hex').slice(0, 12);
  return names.length === 0 ? undefined : { ...item, id: `${id}-${hash}` };
}

const certificates: ItemKind = {
  kind: 'certificates/certificate',
  ...gatewayAudience,
  ids: (view) => [...certificateTable.rows(view).all()].flatMap((row) => itemOf(row)?.id ?? []),
  build(view, id) {
    const row = certificateTable.rows(view).get(id.replace(/-[^-]*$/, ''));
    const item = row && itemOf(row);
    return item?.id === id ? item : undefined;
  },
  onChange(change, _view, rebuild) {
    if (change.table !== certificateTable.name) return;
    for (const { before, after } of certificateTable.changesIn({ changes: [change] }))
      for (const item of [after && itemOf(after), before && itemOf(before)]) if (item) rebuild(item.id);
  },
};

const challenges: ItemKind = {
  kind: 'certificates/challenge',
  ...gatewayAudience,
  ids: (view) => [...orderTable.rows(view).all()].filter(({ challenge }) => challenge).map(({ id }) => id),
  build(view, id): ChallengeItem | undefined {
    const challenge = orderTable.rows(view).get(id)?.challenge;
    return challenge && { kind: 'certificates/challenge', id, ...challenge };
  },
  onChange({ table, id }, _view, rebuild) {
    if (table === orderTable.name) rebuild(id);
  },
};

export const certificateItemKinds: readonly ItemKind[] = [certificates, challenges];
