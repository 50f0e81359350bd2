import type { NodeReference } from '#libs/orchestrator';
import type { NodeVolumes } from '../volumes/node-volumes.js';

/** Returns a function that asks a node to run one step for this standby. The agent's `standby-routes.ts` lists the steps. */
export const standbySteps =
  (nodes: Pick<NodeVolumes, 'ask'>, standbyId: string, options: { signal: AbortSignal; isRoutine?: true }) =>
  <T>(node: NodeReference, step: string, body?: object): Promise<T> =>
    nodes.ask({ node, method: 'POST', path: `/${standbyId}/standby/${step}`, body, ...options });
