/** `POST /_enxame/leader`, which a manager calls when it becomes the leader. */
import type { Route } from '#libs/docker-api';
import { invalidArgument, isHostPort, leaderOfNode, type ClusterHistory } from '#libs/model';

/** `leaderIs` throws `conflict` if this node does not accept that leader. */
export function leaderRoute(leaderIs: (address: string, history?: ClusterHistory) => void): Route {
  return {
    method: 'POST',
    path: leaderOfNode,
    async handler(request, response) {
      const { address, history } = ((await request.json()) ?? {}) as {
        address?: unknown;
        history?: Partial<Record<keyof ClusterHistory, unknown>>;
      };
      if (typeof address !== 'string' || !isHostPort(address)) {
        throw invalidArgument('invalid address: must be host:port');
      }
      const told = history && { atMs: Number(history.atMs), takesOver: history.takesOver === true };
      leaderIs(address, told);
      response.empty(200);
    },
  };
}
