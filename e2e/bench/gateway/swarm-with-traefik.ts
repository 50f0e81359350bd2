/** One node of Swarm behind Traefik, for comparison with Enxame's gateway. Unlike Swarm's routing mesh, it needs no IPVS in the kernel. */
import { spawn, type ChildProcess } from 'node:child_process';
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

/** The options of `docker service create` that make Traefik route `host` to the service's `port`. */
export function traefikLabels(host: string, port: number): string[] {
  return [
    'enable=true',
    `http.routers.site.rule=Host(\`${host}\`)`,
    'http.routers.site.tls=true',
    `http.services.site.loadbalancer.server.port=${port}`,
  ].flatMap((label) => ['--label', `traefik.${label}`]);
}

interface SwarmOptions {
  /** The address of one of Enxame's nodes. Swarm joins the bridge that it is on. */
  beside: string;
  /** The overlay network to create. */
  network: string;
  /** The docker command that loads the benchmark's image. */
  loadImage: string[];
  /** The end of a `docker run` command for a container of that image that keeps running. */
  idleContainer: string;
}

export class SwarmWithTraefik {
  readonly #dockerd = new DockerdPeer();
  #traefik: ChildProcess | undefined;

  get socket(): string {
    return this.#dockerd.socket;
  }

  /** Resolves with undefined if Traefik is not available. */
  async start({ beside, network, loadImage, idleContainer }: SwarmOptions): Promise<Engine | undefined> {
    const binary = await findTraefik();
    if (binary === undefined) return undefined;
    const dockerd = this.#dockerd;
    const docker: Docker = async (args) => {
      const { code, stdout, stderr } = await dockerd.docker(args);
      if (code !== 0) throw new Error(`docker ${args.join(' ')}: ${stderr}`);
      return stdout.trim();
    };
    await dockerd.start();
    const address = await dockerd.joinBridge(beside);
    await dockerd.initSwarm();
    await docker(loadImage);
    await docker(words(`network create --driver overlay --attachable ${network}`));
    // This container exists only so that Traefik can use its network namespace, which is on the overlay and has a
    // published port.
    await docker(words(`run --detach --name proxy --network ${network} --publish 443:443 ${idleContainer}`));
    const pid = await docker(words('inspect --format {{.State.Pid}} proxy'));
    // Traefik polls for tasks every second instead of every 15 seconds, which is its fastest setting.
    const options =
      words(`--entrypoints.websecure.address=:443 --global.checknewversion=false --log.level=error
      --providers.swarm.endpoint=unix://${dockerd.socket} --providers.swarm.refreshSeconds=1
      --providers.swarm.exposedByDefault=false`);
    this.#traefik = spawn('nsenter', ['--target', pid, '--net', binary, ...options], { stdio: 'inherit' });
    return { docker, addresses: [address] };
  }

  async stop(): Promise<void> {
    this.#traefik?.kill();
    await this.#dockerd.stop();
  }
}
