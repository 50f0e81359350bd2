import type { TrafficEncryption } from '#libs/model';
import { columns } from '../output.js';

/** Steps are data, so that a plan can be shown before it runs. */
export type Step =
  /** Without `file`, installs a package that the machine has kept. `from` is the version that is installed now. */
  | { do: 'install'; host: string; name: string; version: string; file?: string; from?: string; leads?: true }
  | { do: 'open-ports'; host: string; name: string; firewall: 'ufw' | 'firewalld'; ports: string[] }
  | {
      do: 'begin';
      host: string;
      name: string;
      addressPool?: string;
      instead?: string;
      encryption?: TrafficEncryption;
    }
  | { do: 'add-user'; host: string; name: string; user: string }
  | { do: 'encrypt'; name: string; encryption: TrafficEncryption }
  | { do: 'join'; host: string; name: string; as: 'manager' | 'worker' }
  | { do: 'promote' | 'demote' | 'drain'; nodeId: string; name: string }
  /** `isEarlier`: the machine is about to join as a new node. */
  | { do: 'forget'; nodeId: string; name: string; isEarlier?: true }
  | { do: 'leave'; host: string; name: string; containers: number; isLast?: true }
  | { do: 'close-ports'; host: string; name: string }
  | { do: 'uninstall'; host: string; name: string; withState: boolean };

const encryptedWords = {
  on: 'all traffic between nodes',
  auto: 'traffic to and from public addresses',
  off: 'only overlay networks created with --opt encrypted',
} as const satisfies Record<TrafficEncryption, string>;

export function describeStep(step: Step): string {
  switch (step.do) {
    case 'install':
      if (step.from === undefined) return `install Enxame ${step.version}`;
      return `${step.leads ? 'hand over leadership and ' : ''}change Enxame from ${step.from} to ${step.version}`;
    case 'open-ports':
      return `open ${step.ports.join(', ')} in ${step.firewall}`;
    case 'begin':
      return [
        'create the cluster',
        ...(step.encryption === undefined ? [] : [`encrypt ${encryptedWords[step.encryption]}`]),
        ...(step.addressPool === undefined
          ? []
          : [`use ${step.addressPool} for its networks, because ${step.instead} is in use`]),
      ].join('; ');
    case 'add-user':
      return `add ${step.user} to the docker group, which grants root access`;
    case 'encrypt':
      return `encrypt ${encryptedWords[step.encryption]}`;
    case 'join':
      return `join the cluster as a ${step.as}`;
    case 'promote':
      return 'promote to manager';
    case 'demote':
      return 'demote to worker';
    case 'drain':
      return 'move its services to other machines';
    case 'forget':
      return `remove ${step.isEarlier ? 'its earlier node, which is down, ' : ''}from the list of nodes`;
    case 'leave':
      if (step.isLast)
        return 'erase the cluster with its services, secrets and configs, and stop its containers';
      return step.containers === 0 ? 'leave the cluster' : 'leave the cluster and stop its containers';
    case 'close-ports':
      return 'close the ports that were opened for the cluster';
    case 'uninstall':
      return step.withState
        ? 'uninstall Enxame and delete its images, containers and volumes'
        : 'uninstall Enxame; keep images and volumes in /var/lib/enxame';
  }
}

/** Lists the steps in order. Consecutive steps of one machine show its name only once. */
export function planLines(steps: readonly Step[]): string[] {
  return columns(
    steps.map((step, place) => [steps[place - 1]?.name === step.name ? '' : step.name, describeStep(step)]),
  );
}
