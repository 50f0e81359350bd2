/** Keeps a rehearsal (`enxame restore --rehearse`) from affecting the original cluster. Pure. */
import type { Change, ClusterView, Service } from '#libs/model';
import { dataMountsOf, isScheduled, pauseSchedule } from '#libs/orchestrator';
import type { Adjustment } from './older-state.js';

const destinationTable = 'alerts/destination';

/**
 * Plans the changes to the state that a rehearsal needs. The other restrictions (no backups, no certificate orders, the
 * firewall) are enforced by the managers and nodes when `cluster.rehearsal` is set.
 */
export function planRehearsal(
  view: ClusterView,
  { allowsOutside }: { allowsOutside: boolean },
  isOnNetwork: (path: string) => boolean,
): Adjustment {
  const changes: Change[] = [
    { op: 'patch', table: 'clusters', id: view.cluster!.id, fields: { backup: undefined } },
  ];
  const notes = [
    'This is a rehearsal. It writes nothing to the backup target and orders no certificates. Its alert destinations were removed, and its scheduled jobs are paused.',
    allowsOutside
      ? "Its containers have production's secrets, and can reach the outside."
      : 'Its containers cannot connect to anything outside the cluster or look up outside names, and their logs stay on the node. Routes with an outside forward-auth server answer 503.',
  ];
  for (const { id } of view.table(destinationTable).all())
    changes.push({ op: 'delete', table: destinationTable, id });
  for (const service of view.services.all()) {
    const way = allowsOutside ? undefined : wayOutOf(view, service, isOnNetwork);
    if (way !== undefined) {
      changes.push({ op: 'delete', table: 'services', id: service.id });
      notes.push(`Service ${service.spec.Name} was left out, because ${way}. --allow-outside includes it.`);
    } else if (isScheduled(view, service)) changes.push(...pauseSchedule(view, service, 'the rehearsal'));
  }
  return {
    changes,
    notes: [
      ...notes,
      'To end the rehearsal, run "docker swarm leave --force". Its volumes stay on this machine until you remove them, and a later restore sets them aside.',
    ],
  };
}

/** Returns how the service would bypass the rehearsal's firewall, or undefined if it would not. */
function wayOutOf(
  view: ClusterView,
  { spec, revisionId }: Readonly<Service>,
  isOnNetwork: (path: string) => boolean,
): string | undefined {
  const { ContainerSpec: container, Networks: networks = spec.Networks ?? [] } = spec.TaskTemplate;
  if (container === undefined) return 'it is a plugin';
  const isOverlay = (target = ''): boolean => {
    const network = view.networks.get(target) ?? view.networkByName(target);
    return ['overlay', 'bridge'].includes(network?.spec.Driver || (network ? 'overlay' : target));
  };
  if (!networks.every(({ Target }) => isOverlay(Target)))
    return "it uses the host's network or another that has no firewall";
  const shared = container.Mounts?.find(
    ({ Type = 'bind', Source = '', ReadOnly }) => Type === 'bind' && !ReadOnly && isOnNetwork(Source),
  );
  if (shared !== undefined)
    return `it writes to ${shared.Source}, which this machine may share with production`;
  const hasDriver = container.Mounts?.some(
    ({ VolumeOptions: options }) => (options?.DriverConfig?.Name || 'local') !== 'local',
  );
  const hasDevice = dataMountsOf(view, { id: '' as never, revisionId, slot: 1 }).some(({ key }) =>
    key.startsWith('device:'),
  );
  return hasDriver || hasDevice ? "it mounts a volume that may be production's own" : undefined;
}
