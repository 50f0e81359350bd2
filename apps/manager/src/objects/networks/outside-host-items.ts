/** Tells the nodes which outside servers the cluster's settings name, so that no overlay hides them. */
import { outsideHostIn, type ClusterView, type OutsideHost, type OutsideHostsItem } from '#libs/model';
import { backupTargets, serverOf, targetId } from '#libs/restic';
import { destinations } from '../../problems/alerts/alert-tables.js';
import { acmeTable } from '../../traffic/certificates/certificate-tables.js';
import type { ItemKind } from '../../cluster/sessions/item-kinds.js';

function backupServer(view: ClusterView): OutsideHost[] {
  const host = serverOf(backupTargets.rows(view).get(targetId)?.address ?? '');
  return host === undefined ? [] : [{ host, what: 'the backup target' }];
}

function managersServers(view: ClusterView): OutsideHost[] {
  return [
    ...[...destinations.rows(view).all()].flatMap(({ url }) => outsideHostIn(url, 'an alert destination')),
    ...[...acmeTable.rows(view).all()].flatMap(({ directory }) =>
      outsideHostIn(directory, 'the ACME server'),
    ),
    ...(view.cluster?.spec.CAConfig?.ExternalCAs ?? []).flatMap(({ URL }) =>
      outsideHostIn(URL, 'an external CA'),
    ),
  ];
}

function itemKind(
  kind: OutsideHostsItem['kind'],
  tables: readonly string[],
  hostsOf: (view: ClusterView) => OutsideHost[],
): ItemKind {
  return {
    kind,
    ids: () => ['hosts'],
    build(view, id): OutsideHostsItem | undefined {
      const hosts = hostsOf(view);
      return hosts.length === 0 ? undefined : { kind, id, hosts };
    },
    onChange({ table }, _view, rebuild) {
      if (tables.includes(table)) rebuild('hosts');
    },
    audience: ({ manager }) => kind === 'outside-hosts/nodes' || manager !== undefined,
  };
}

export const outsideHostItemKinds: readonly ItemKind[] = [
  itemKind('outside-hosts/nodes', [backupTargets.name], backupServer),
  itemKind('outside-hosts/managers', [destinations.name, acmeTable.name, 'clusters'], managersServers),
];
