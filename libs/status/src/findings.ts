/** The checks of `enxame status`, in the order they are shown. Pure. */
import type { ClusterFacts, Facts, NodeAloneFacts } from './facts.js';
import { backupAge, redis, rootCertificate, targetBackupAge, unreadFacts } from './findings/cluster.js';
import {
  about,
  forLogin,
  theCluster,
  type Finding,
  type Found,
  type Identified,
} from './findings/finding.js';
import { gateway, ignoredTraefikLabels } from './findings/gateway.js';
import { localHealth, membership, noNode, warnings } from './findings/local-node.js';
import { managerCount, quorum } from './findings/managers.js';
import { blockedPorts, encryption } from './findings/network.js';
import {
  apiPorts,
  clocks,
  managerCrashes,
  missingDisks,
  nodeHealth,
  nodeStates,
  versions,
} from './findings/nodes.js';
import { portConflicts } from './findings/ports.js';
import { waitingRollouts } from './findings/rollouts.js';
import { replicasOnOneNode, serviceStates } from './findings/services.js';
import { displacedVolumes, splitVolumes, unusableVolumes } from './findings/volumes.js';
import { withCauses } from './causes.js';

type Check = (facts: ClusterFacts) => Identified[];

const ofCluster =
  (name: string, check: (facts: ClusterFacts) => Found[]): Check =>
  (facts) =>
    check(facts).map((found) => about(name, theCluster, found));

/** The checks that run on a manager. */
const clusterChecks: Check[] = [
  ofCluster('quorum', quorum),
  ofCluster('managers', managerCount),
  nodeStates,
  nodeHealth,
  apiPorts,
  missingDisks,
  managerCrashes,
  clocks,
  blockedPorts,
  portConflicts,
  encryption,
  ofCluster('versions', versions),
  ofCluster('unread', unreadFacts),
  serviceStates,
  ({ observed = [] }) => observed,
  waitingRollouts,
  gateway,
  ignoredTraefikLabels,
  unusableVolumes,
  splitVolumes,
  displacedVolumes,
  replicasOnOneNode,
  ofCluster('root-certificate', rootCertificate),
  ofCluster('backup', backupAge),
  ofCluster('state-backup', targetBackupAge),
  ofCluster('redis', redis),
  warnings,
];

/** The checks that run on a worker, or on a node that is not in a cluster. */
const nodeChecks: ((facts: NodeAloneFacts) => Found[])[] = [membership, localHealth, portConflicts, warnings];

export function clusterFindings(facts: ClusterFacts): Identified[] {
  const found = clusterChecks.flatMap((check) => check(facts));
  return withCauses(facts, facts.targetBackup?.isRestoring ? found.filter(isBesideRestore) : found);
}

/**
 * False for the findings to hide during an unfinished `enxame restore --from`, which keeps its node paused and its
 * volumes empty. Following their advice would start services without their images or data.
 */
function isBesideRestore({ what, details = [], commands }: Identified): boolean {
  return ![what, ...details, ...commands].some(
    (text) => typeof text === 'string' && /enxame volume (restore|forget)|--availability active/.test(text),
  );
}

/** `login`: the user that suggested ssh commands log in as. */
export function findingsOf(facts: Facts, login = 'root'): Finding[] {
  if (facts.kind === 'none') return forLogin(noNode(facts, login), login);
  const found = facts.kind === 'node' ? nodeChecks.flatMap((check) => check(facts)) : clusterFindings(facts);
  return forLogin(found, login);
}

/** The findings of `enxame check`. */
export function connectivityFindings(facts: ClusterFacts, login = 'root'): Finding[] {
  return forLogin([...blockedPorts(facts), ...clocks(facts)], login);
}
