/** Routes of the self-test, for this machine and for the cluster's managers. */
import { queryFlag, type Route } from '#libs/docker-api';
import {
  clusterSelfTest,
  invalidArgument,
  selfTestFinish,
  selfTestReach,
  selfTestStart,
  type SelfTestTarget,
} from '#libs/model';
import { isIP } from 'node:net';
import type { ClusterForward } from '../engine/front-door/index.js';
import type { SelfTest } from './self-test.js';

const clusterTestTimeoutMs = 900_000;

export function selfTestRoutes(test: SelfTest, forward: Pick<ClusterForward, 'call'>): Route[] {
  const post = (
    path: string,
    answer: (request: Parameters<Route['handler']>[0]) => Promise<object>,
  ): Route => ({
    method: 'POST',
    path,
    handler: async (request, response) => response.json(200, await answer(request)),
  });
  return [
    post(selfTestStart, ({ query }) => test.run({ keep: queryFlag(query, 'keep') })),
    post(selfTestReach, async (request) => {
      const { id, target } = ((await request.json()) ?? {}) as { id?: string; target?: SelfTestTarget };
      if (
        !target ||
        isIP(target.address) === 0 ||
        !Number.isInteger(target.port) ||
        typeof target.id !== 'string'
      )
        throw invalidArgument('"target" must contain "address" (an IP address), "port" and "id"');
      return test.reach(String(id), target);
    }),
    post(selfTestFinish, async (request) => {
      const { id } = ((await request.json()) ?? {}) as { id?: string };
      await test.finish(String(id));
      return {};
    }),
    {
      method: 'POST',
      path: clusterSelfTest,
      async handler(_request, response) {
        const { status, body } = await forward.call('POST', clusterSelfTest, clusterTestTimeoutMs, {});
        response.json(status, body);
      },
    },
  ];
}
