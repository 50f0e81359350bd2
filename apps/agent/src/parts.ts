/**
 * Creates the rest of the agent. It is imported after the launcher has started, because forking is cheap only from a
 * small process.
 */
import 'reflect-metadata';
import { proxySettings, useProxies } from '#libs/http';
import { productName, productVersion } from '#libs/configuration';
import { createImageStore, Outbound } from '#libs/images';
import type { ProcessFaults } from '#libs/faults';
import { outsideHostIn, sharedBy, type NodeConfig } from '#libs/model';
import { NodeNetwork } from '#libs/network';
import { createVolumeStore, needsVolume, type ContainerRuntime, type NodePlugins } from '#libs/runtime';
import { createMemoryTelemetry } from '#libs/telemetry';
import { join } from 'node:path';
import type { Log } from '#libs/log';
import { GatewayFolder } from './gateway/gateway-folder.js';
import { DatagramRelay } from './log-drivers/datagram-relay.js';
import { ManagerProcess } from './node/manager-process.js';
import { NodeAgent } from './node-agent.js';
import { type HungHelpers } from './node/hung-helpers.js';

export interface AgentParts {
  config: NodeConfig;
  managerMain: string;
  /** The launcher's binary, which also serves as the datagram relay. */
  launcherPath: string;
  /** The program that answers IPv6 clients of published ports. */
  portsPath: string;
  probePath: string;
  /** The socket to which shims forward their containers' DNS queries. */
  resolverSocket: string;
  runtime: ContainerRuntime;
  plugins: NodePlugins;
  hungHelpers: HungHelpers;
  nowMs(): number;
  log: Log;
  failed(error: unknown, what: string): void;
  faults: ProcessFaults;
}

export function createAgent(parts: AgentParts): NodeAgent {
  const { config, runtime, plugins, log, faults } = parts;
  useProxies(config.proxies);
  // Marks a part that the whole node depends on: a fault in it restarts the agent.
  const shared = <Part extends object>(part: Part): Part => sharedBy(faults, part);
  const fraction = (): number => Math.random();
  const gatewayFolder = new GatewayFolder(config.runDir);
  const proxies = proxySettings(config.proxies, process.env);
  const network = shared(
    new NodeNetwork({
      faults,
      ...config.network,
      stateDir: join(config.stateDir, 'network'),
      address: config.address,
      resolverSocket: parts.resolverSocket,
      ports: { binaryPath: parts.portsPath, socketPath: join(config.runDir, 'ports.sock') },
      outsideHosts: [
        ...[proxies.httpProxy, proxies.httpsProxy].flatMap((proxy) =>
          outsideHostIn(proxy.includes('://') ? proxy : `http://${proxy}`, 'the proxy'),
        ),
        ...outsideHostIn(config.telemetryUrl, 'the Redis server'),
      ],
      gatewayPorts: () => gatewayFolder.listeners,
      warn: (reason) => log('warn', "this node's network is only partly configured", { reason }),
    }),
  );
  return new NodeAgent({
    ...parts,
    gatewayFolder,
    images: createImageStore({
      dir: join(config.stateDir, 'images'),
      clock: { nowMs: parts.nowMs },
      log: (message, error) => parts.failed(error, message),
      faults,
      // Use getters, because a reload may change these settings.
      registry: {
        get insecureHosts() {
          return config.insecureRegistries;
        },
        get mirrors() {
          return config.registryMirrors ?? [];
        },
        get downloadsMax() {
          return config.transfers?.downloadsMax;
        },
        get uploadsMax() {
          return config.transfers?.uploadsMax;
        },
        get attemptsMax() {
          return config.transfers?.attemptsMax;
        },
      },
      outbound: new Outbound({
        product: `${productName.toLowerCase()}/${productVersion}`,
        proxies,
        environment: process.env,
        beforeConnect: (host) =>
          network.keepReachable({
            host,
            what: 'a registry or another server that this node has downloaded from',
          }),
      }),
    }),
    network,
    volumes: createVolumeStore({
      stateDir: config.stateDir,
      nowMs: parts.nowMs,
      plugins: plugins.volumes,
      log: parts.failed,
      usedBy: (name) =>
        runtime
          .list()
          .filter((container) => needsVolume(container, name))
          .map(({ config: { id } }) => id),
    }),
    datagrams: new DatagramRelay(parts.launcherPath),
    // Events and stats for the node's own API; the leader keeps those of the cluster.
    telemetry: shared(createMemoryTelemetry()),
    manager: shared(
      new ManagerProcess({
        config,
        mainFile: parts.managerMain,
        fraction,
        log,
      }),
    ),
    fraction,
    exit: (code) => process.exit(code),
  });
}
