/**
 * The assignment kinds that deliver certificates and challenges to gateways. Other nodes never receive a private key.
 */
import { defaultCertificateId, type CertificateItem, type ChallengeItem } from '#libs/model';
import { createHash } from 'node:crypto';
import { gatewayAudience } from '../gateway/gateway-nodes.js';
import type { ItemKind } from '../../cluster/sessions/index.js';
import { certificateTable, orderTable, type Certificate } from './certificate-tables.js';

/** An item's names go to HAProxy in one command, and a wildcard can serve any number of names. */
const itemNamesMax = 100;

/** Item IDs have the form `ROW-HASH`. Items are immutable, so a change of the row's names produces a new item. */
function itemsOf({ id, names: all, issuer, pem }: Readonly<Certificate>): CertificateItem[] {
  const item = { kind: 'certificates/certificate', id, names: all, issuer, pem } as const;
  if (id === defaultCertificateId) return [item];
  return Array.from({ length: Math.ceil(all.length / itemNamesMax) }, (_, index) => {
    const names = all.slice(index * itemNamesMax, (index + 1) * itemNamesMax);
    return {
      ...item,
      names,
      id: `${id}-${createHash('sha256').update(names.join()).digest('hex').slice(0, 12)}`,
    };
  });
}

const certificates: ItemKind = {
  kind: 'certificates/certificate',
  ...gatewayAudience,
  ids: (view) => [...certificateTable.rows(view).all()].flatMap(itemsOf).map(({ id }) => id),
  build(view, id) {
    const row = certificateTable.rows(view).get(id.replace(/-[^-]*$/, ''));
    return row && itemsOf(row).find((item) => item.id === id);
  },
  onChange(change, _view, rebuild) {
    if (change.table !== certificateTable.name) return;
    for (const { before, after } of certificateTable.changesIn({ changes: [change] }))
      for (const item of [after, before].flatMap((row) => (row ? itemsOf(row) : []))) rebuild(item.id);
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
