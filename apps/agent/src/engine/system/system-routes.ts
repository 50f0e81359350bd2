/** `/_ping`, `/version`, `/info` and the other routes about the engine itself. */
import { apiVersion, apiVersionMin, type ApiResponse, type Route } from '#libs/docker-api';
import { engineIdOf } from './engine-id.js';
import { presentInfo, type ClusterInfo, type NodeFacts } from './info.js';
import type { Machine } from './machine.js';
import { swarmHeader } from '../../node/node-status.js';
import {
  dockerVersion,
  productBuiltAtMs,
  productCommit,
  productName,
  productVersion,
} from '#libs/configuration';

export interface SystemDependencies extends NodeFacts {
  machine: Machine;
  /** Returns the cluster's figures. Undefined if this node has no manager, or its manager is not responding. */
  clusterInfo(): Promise<ClusterInfo | undefined>;
}

export function systemRoutes(deps: SystemDependencies): Route[] {
  const ping = async (response: ApiResponse, body: string): Promise<void> => {
    const output = response.stream(200, {
      'Content-Type': 'text/plain; charset=utf-8',
      'Content-Length': String(Buffer.byteLength(body)),
      // Makes the docker CLI up to version 22 use BuildKit, even without buildx.
      'Builder-Version': '2',
      'Cache-Control': 'no-cache, no-store, must-revalidate',
      Pragma: 'no-cache',
      Swarm: swarmHeader(deps.status()),
    });
    output.end(body);
  };
  return [
    { method: 'GET', path: '/_ping', handler: (_request, response) => ping(response, 'OK') },
    { method: 'HEAD', path: '/_ping', handler: (_request, response) => ping(response, '') },
    {
      method: 'GET',
      path: '/version',
      handler: async (_request, response) => response.json(200, presentVersion(deps)),
    },
    {
      method: 'GET',
      path: '/info',
      handler: async ({ version }, response) => {
        const info = presentInfo({
          ...deps,
          engineId: engineIdOf(deps.config.stateDir),
          cluster: await deps.clusterInfo(),
        });
        const [, minor] = version;
        response.json(200, minor < 25 ? { ...info, ExecutionDriver: '<not supported>' } : info);
      },
    },
  ];
}

function presentVersion({ machine }: SystemDependencies): Record<string, unknown> {
  const buildTime = new Date(productBuiltAtMs).toISOString();
  const details = {
    ApiVersion: apiVersion,
    Arch: machine.goArchitecture,
    BuildTime: buildTime,
    Experimental: 'false',
    GitCommit: productCommit,
    GoVersion: `none (Node.js ${process.version})`,
    KernelVersion: machine.kernelVersion,
    MinAPIVersion: apiVersionMin,
    Os: 'linux',
  };
  return {
    Platform: { Name: `${productName} ${productVersion}` },
    // The CLI prints the first component in full.
    Components: [
      { Name: 'Engine', Version: dockerVersion, Details: details },
      { Name: productName.toLowerCase(), Version: productVersion, Details: { GitCommit: productCommit } },
    ],
    Version: dockerVersion,
    ApiVersion: apiVersion,
    MinAPIVersion: apiVersionMin,
    GitCommit: productCommit,
    GoVersion: details.GoVersion,
    Os: 'linux',
    Arch: machine.goArchitecture,
    KernelVersion: machine.kernelVersion,
    Experimental: false,
    BuildTime: buildTime,
  };
}
