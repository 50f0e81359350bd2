/**
 * Routes that create, join and leave a cluster. The agent handles them itself, because the node may have no manager.
 */
import { queryFlag, validateBody, type Route } from '#libs/docker-api';
import { EnxameError } from '#libs/model';
import { SwarmInitDto, SwarmJoinDto } from './swarm-requests.dto.js';
import type { ClusterForward } from './cluster-forward.js';

/** The same timeout as Docker's. */
const unlockWaitMsMax = 20_000;

/** The node's implementations of `swarm init`, `join` and `leave`. */
export interface SwarmVerbs {
  /** Resolves with the id of this node. */
  init(request: SwarmInitDto): Promise<string>;
  join(request: SwarmJoinDto): Promise<void>;
  leave(force: boolean): Promise<void>;
}

export function swarmRoutes(swarm: SwarmVerbs, forward: ClusterForward): Route[] {
  const verb = (path: string, handler: Route['handler']): Route => ({
    method: 'POST',
    path,
    async handler(request, response) {
      if (request.caller.kind !== 'local') {
        throw new EnxameError(
          'forbidden',
          "a request to create, join or leave a cluster must be sent to the node's local socket",
        );
      }
      await handler(request, response);
    },
  });
  return [
    verb('/swarm/init', async (request, response) => {
      response.json(200, await swarm.init(validateBody(SwarmInitDto, (await request.json()) ?? {})));
    }),
    verb('/swarm/join', async (request, response) => {
      await swarm.join(validateBody(SwarmJoinDto, (await request.json()) ?? {}));
      response.empty(200);
    }),
    verb('/swarm/leave', async (request, response) => {
      await swarm.leave(queryFlag(request.query, 'force'));
      response.empty(200);
    }),
    {
      method: 'POST',
      path: '/swarm/unlock',
      async handler(request, response) {
        const { status, body } = await forward.unlock(await request.json(), unlockWaitMsMax);
        if (status === 200) response.empty(200);
        else response.json(status, body);
      },
    },
  ];
}
