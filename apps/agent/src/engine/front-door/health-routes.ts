/** Health reports for `enxame status`: of this node, and through it of the cluster. */
import { queryFlag, type Route } from '#libs/docker-api';
import {
  clusterHealth,
  describeError,
  EnxameError,
  invalidArgument,
  managerApiFault,
  managerLoops,
  nodeHealth,
  taskCheckPath,
  type CheckOrder,
  type LinkReport,
  type NodeHealth,
  type NodeId,
  type PortConflict,
} from '#libs/model';
import { readStoredIdentity } from '#libs/pki';
import { whyNoVolumesDisk } from '#libs/runtime';
import type { ClusterForward } from './cluster-forward.js';
import { DiskForecast } from './disk-forecast.js';
import type { ContainerHealth } from '../../node/container-health.js';
import { fullestDisk } from './fullest-disk.js';
import type { NodeFacts } from '../system/info.js';

/** Leaves time for the manager to wait for unresponsive nodes. */
const gatheringWaitMs = 60_000;
const loopsWaitMs = 5_000;
/** Well below the time that a manager waits for a node's health. */
const apiFaultWaitMs = 700;

export interface LinkTrials {
  /** Returns the last report, or runs a new check if `isAnew` is set. Undefined before the first check. */
  look(isAnew: boolean): Promise<LinkReport | undefined>;
  heard(): Promise<NodeId[]>;
}

export interface HealthSources {
  links: LinkTrials;
  /** Starts a minimal test container. Throws with the reason if the node cannot. */
  probeStart(): Promise<void>;
  portConflicts(): Promise<PortConflict[]>;

  managerCrashes(): number;
  containerHealth: Pick<ContainerHealth, 'report' | 'listeners' | 'check'>;
}

export function healthRoutes(
  options: HealthSources & NodeFacts & { forward: Pick<ClusterForward, 'read' | 'hasManager'> },
): Route[] {
  const { config, forward, links, probeStart, nowMs } = options;
  const forecast = new DiskForecast();
  let apiFault: string | undefined;
  /** Asks the manager whether its API port is open. Keeps the last answer while the manager is busy or restarting. */
  async function askForApiFault(): Promise<void> {
    if (!forward.hasManager()) return void (apiFault = undefined);
    const answer = await forward.read(managerApiFault, apiFaultWaitMs).catch(() => undefined);
    if (answer?.status === 200) ({ apiFault } = answer.body as Pick<NodeHealth, 'apiFault'>);
  }
  return [
    {
      method: 'GET',
      path: nodeHealth,
      async handler(request, response) {
        const containerId = request.query.get('listeners');
        const ports = containerId ? await options.containerHealth.listeners(containerId) : {};
        if (queryFlag(request.query, 'brief')) return response.json(200, ports);
        const [report] = await Promise.all([links.look(queryFlag(request.query, 'check')), askForApiFault()]);
        const startFault = queryFlag(request.query, 'start')
          ? await probeStart().then(() => undefined, describeError)
          : undefined;
        // If the port check fails, still send the rest of the report.
        const portConflicts = await options.portConflicts().catch(() => []);
        const stored = await healthIn(config.stateDir);
        stored.disk.fullInMs = forecast.add({ atMs: nowMs(), freeBytes: stored.disk.freeBytes });
        const [warnings, managerCrashes] = [options.warnings(), options.managerCrashes()];
        const health: NodeHealth = {
          ...stored,
          ...(await options.containerHealth.report()),
          ...ports,
          ...(warnings.length > 0 && { warnings }),
          ...(report === undefined ? {} : { links: report }),
          ...(managerCrashes > 0 && { managerCrashes }),
          heard: await links.heard(),
          ...(startFault === undefined ? {} : { startFault }),
          ...(apiFault === undefined ? {} : { apiFault }),
          ...(portConflicts.length === 0 ? {} : { portConflicts }),
          nowMs: nowMs(),
        };
        response.json(200, health);
      },
    },
    // This is separate from `nodeHealth`, which viewers may call, because a check's request can have side effects.
    {
      method: 'POST',
      path: taskCheckPath,
      async handler(request, response) {
        const order = (await request.json()) as CheckOrder | undefined;
        if (!order?.request) throw invalidArgument('the check has no "request"');
        response.json(200, await options.containerHealth.check(order));
      },
    },
    {
      method: 'GET',
      path: clusterHealth,
      async handler(request, response) {
        if (request.caller.kind !== 'local') {
          throw new EnxameError(
            'forbidden',
            "the cluster's health is only available through a manager's local socket",
          );
        }
        const { status, body } = await forward.read(
          queryFlag(request.query, 'check') ? `${clusterHealth}?check=1` : clusterHealth,
          gatheringWaitMs,
        );
        response.json(status, body);
      },
    },
    {
      method: 'GET',
      path: managerLoops,
      async handler(_request, response) {
        const { status, body } = await forward.read(managerLoops, loopsWaitMs);
        response.json(status, body);
      },
    },
  ];
}

async function healthIn(stateDir: string): Promise<Omit<NodeHealth, 'nowMs'>> {
  const certificate = readStoredIdentity(stateDir)?.facts;
  const missingDisk = await whyNoVolumesDisk(stateDir).catch(() => undefined);
  return {
    disk: await fullestDisk(stateDir),
    ...(missingDisk === undefined ? {} : { missingDisk }),
    ...(certificate === undefined ? {} : { certificateEndsAtMs: certificate.notAfterMs }),
  };
}
