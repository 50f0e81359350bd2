/** One node of Swarm behind Traefik, for comparison with Enxame's gateway. Unlike Swarm's routing mesh, it needs no IPVS in the kernel. */
import { spawn, type ChildProcess } from 'node:child_process';
import type { TestCluster } from '../../harness/cluster.js';
import { DockerdPeer } from '../dockerd.js';
import { findTraefik } from './peers.js';

type Docker = (args: string[]) => Promise<string>;

export interface Engine {
  /** Runs the docker CLI against a manager that also runs the tasks. */
  docker: Docker;
  /** Where the proxies listen. */
  addresses: string[];
}

export const words = (text: string): string[] => text.split(/\s+/);

/** The options of `docker service create` that make Traefik route `host` to the demo image. */
export function traefikLabels(host: string): string[] {
  return [
    `routers.demo.rule=Host(\`${host}\`)`,
    'routers.demo.tls=true',
    'services.demo.loadbalancer.server.port=8080',
  ].flatMap((label) => ['--label', `traefik.http.${label}`]);
}

export class SwarmWithTraefik {
  readonly #dockerd = new DockerdPeer();
  #traefik: ChildProcess | undefined;

  /** Joins the cluster's bridge and creates the overlay `network`. Undefined if Traefik is not available. */
  async start(cluster: TestCluster, network: string): Promise<Engine | undefined> {
    const binary = await findTraefik();
    if (binary === undefined) return undefined;
    const dockerd = this.#dockerd;
    const docker: Docker = async (args) => {
      const { code, stdout, stderr } = await dockerd.docker(args);
      if (code !== 0) throw new Error(`docker ${args.join(' ')}: ${stderr}`);
      return stdout.trim();
    };
    await dockerd.start();
    const address = await dockerd.joinBridge(cluster.addressOf(1));
    await dockerd.initSwarm();
    await docker(['load', '--quiet', '--input', cluster.demoImage('1')]);
    await docker(words(`network create --driver overlay --attachable ${network}`));
    // This container exists only so that Traefik can use its network namespace, which is on the overlay and has a
    // published port.
    await docker(
      words(
        `run --detach --name proxy --network ${network} --no-healthcheck --publish 443:443 enxame/demo:1`,
      ),
    );
    const pid = await docker(words('inspect --format {{.State.Pid}} proxy'));
    // Traefik polls for tasks every second instead of every 15 seconds, which is its fastest setting.
    const options = words(`--entrypoints.websecure.address=:443 --global.checknewversion=false
      --providers.swarm.endpoint=unix://${dockerd.socket} --providers.swarm.refreshSeconds=1`);
    this.#traefik = spawn('nsenter', ['--target', pid, '--net', binary, ...options], { stdio: 'ignore' });
    return { docker, addresses: [address] };
  }

  async stop(): Promise<void> {
    this.#traefik?.kill();
    await this.#dockerd.stop();
  }
}
