/** Makes the kernel match the node's desired network, and repairs changes that others make to it. */
import { setImmediate as othersHaveTheirTurn } from 'node:timers/promises';
import {
  buildIpv6Ruleset,
  buildRuleset,
  readGeneration,
  removalScript,
  tableName,
  underlayTable,
} from '#libs/balancer';
import type { BalancerProgram, Ruleset } from '#libs/balancer';
import { containerTable, describeError, EnxameError, type NetworkItem } from '#libs/model';
import type { NetworkProgram, NodeNetworkOptions, ServicePort } from '../contract.js';
import { balancerProgramOf, ipv6ProgramOf } from './balancer-program.js';
import { runBatch } from './command.js';
import type { ConnectionTable } from './connection-table.js';
import { desiredKernelState, desiredLocalState, emptyKernelState } from './desired-state.js';
import type { KernelState } from './desired-state.js';
import type { EncryptedLinks } from './encrypted-links.js';
import { emptyFlowTable, FlowTable } from './flow-table.js';
import type { RuleListings } from './rule-listings.js';
import { hostRoutesKey, isFreeOnHost, isFreeOnSite, readHostRoutes } from './host-routes.js';
import { claimBridges } from './interface-managers.js';
import { partsOf } from '../subnet-parts.js';
import { hasOwnIpv6, Ipv6Ports, ipv6PortsOf } from './ipv6-ports.js';
import { linkedNodes } from './link-plan.js';
import type { LocalNetwork } from './local-network.js';
import { LostEndpoints } from './lost-endpoints.js';
import { containerPrefix, deviceAlias } from './names.js';
import { NftScripts, OptionalTable } from './nft-scripts.js';
import { containerDevices, hasDevice, hasRules, readKernelState } from './observed-state.js';
import { PacedWork } from './paced-work.js';
import type { SharedPorts } from './shared-ports.js';
import { StaleFlows } from './stale-flows.js';
import { diffKernelStates, forwardingRemovals, movedRoutes, parentAdditions } from './reconcile.js';
import { RefusedOverlays } from './refused-overlays.js';
import { RelayGuard } from './relay-guard.js';
import type { RoutingGuard } from './routing-guard.js';
import { SingleRouteTable } from './single-routes.js';
import { acceptAnySource, applyIpv6Sysctls, applySysctls, repairDeviceSysctls } from './sysctls.js';
import { underlayGuardOf } from './underlay-guard.js';
import { usedAddresses, usedAddressIn, type UsedAddress } from './used-addresses.js';
import type { WantedNetwork } from './wanted-network.js';
import type { Withdrawals } from './withdrawals.js';
import { nudgeClientsOf } from './waiting-clients.js';

const auditIntervalMs = 15_000;
/** How long a container may wait for the first cluster program after the node starts. */
const readyMsMax = 10_000;

export interface NetworkReconcilerOptions {
  node: NodeNetworkOptions;
  wanted: WantedNetwork;
  withdrawals: Withdrawals;
  local: LocalNetwork;
  links: EncryptedLinks;
  routing: RoutingGuard;
  connections: ConnectionTable;
  sharedPorts: SharedPorts;
  listings: RuleListings;
  /** The name servers, and the other outside servers that the node connects to. */
  servers(): readonly UsedAddress[];
  logGroupFor(program: NetworkProgram): Promise<number | undefined>;
  /** Called when the kernel has `program`. `whole` also includes the parts that this node refused. */
  done(program: NetworkProgram, whole: NetworkProgram): void;
}

export class NetworkReconciler {
  readonly #options: NetworkReconcilerOptions;
  readonly #nft: NftScripts;
  readonly #singleRoutes = new SingleRouteTable();
  /**
   * The kernel's known state. Undefined at the start and after a failure, in which case everything is applied again.
   */
  #kernel: KernelState | undefined;
  #balancer: { program: BalancerProgram; ruleset: Ruleset } | undefined;
  /** Containers waiting for the balancer. */
  readonly #waiting = new Set<() => void>();
  /** A separate table, so that a node without IPv6 networks needs no IPv6 support. */
  readonly #ipv6: OptionalTable;
  readonly #lost = new LostEndpoints();
  readonly #staleFlows: Record<'ipv4' | 'ipv6', StaleFlows>;
  /** The nodes that were unreachable when the balancer was last programmed. */
  #unreachable: ReadonlySet<string> = new Set();
  readonly #flows: FlowTable;
  readonly #relayGuard: RelayGuard;
  readonly #underlayGuard: OptionalTable;
  /** Undefined if this node has no IPv6 addresses or no relay program. */
  readonly #ipv6Ports: Ipv6Ports | undefined;
  readonly #refused: RefusedOverlays;
  /** True if running containers had their routes in the main table. Their connections have no marks. */
  #adoptsConnections = false;
  /** A key for the machine's routes and the overlapping subnets, as they were when the kernel was last programmed. */
  #siteKey = '';
  readonly #work = new PacedWork(() => this.#reconcile());
  #auditTimer: NodeJS.Timeout | undefined;
  #auditing: Promise<void> | undefined;
  #closed = false;

  constructor(options: NetworkReconcilerOptions) {
    this.#options = options;
    const { node, wanted, links } = options;
    const warn = (reason: string): void => node.warn?.(reason);
    this.#nft = new NftScripts(node.stateDir);
    this.#ipv6 = new OptionalTable(tableName(node.tag), this.#nft);
    this.#staleFlows = {
      ipv4: new StaleFlows('ipv4', options.connections, warn),
      ipv6: new StaleFlows('ipv6', options.connections, warn),
    };
    this.#flows = new FlowTable(
      node.tag,
      options.listings,
      () => void this.reconcile().catch(() => undefined),
    );
    this.#relayGuard = new RelayGuard(node.tag, this.#nft);
    this.#underlayGuard = new OptionalTable(underlayTable(node.tag), this.#nft);
    // A private guest gets no relay, because it listens on all addresses and would take ports from the machine's own
    // node.
    if (node.ports !== undefined && node.guest !== 'private' && hasOwnIpv6())
      this.#ipv6Ports = new Ipv6Ports(node.ports, warn);
    this.#refused = new RefusedOverlays(
      node.tag,
      warn,
      () =>
        wanted.local.networks.filter(({ parent }) => parent === undefined).map((network) => network.subnet),
      () => links.publicKey !== undefined,
    );
  }

  open(): void {
    this.#closed = false;
  }

  /** Starts the periodic audit of the kernel's state. */
  watch(): void {
    // A failed audit is retried at the next interval. A failed repair surfaces again when the next program is applied.
    this.#auditTimer = setInterval(() => {
      this.#auditing ??= this.#audit()
        .catch(() => undefined)
        .finally(() => (this.#auditing = undefined));
    }, auditIntervalMs);
    this.#auditTimer.unref();
  }

  /** Resolves when no work is in progress. Leaves the kernel's state in place. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#work.expedite();
    clearInterval(this.#auditTimer);
    await this.#auditing;
    await this.#work.idle();
    await this.#flows.close();
    await Promise.all(Object.values(this.#staleFlows).map((flows) => flows.idle()));
    this.#nft.close();
    this.#ipv6Ports?.close();
  }

  /** Removes all of this node's kernel objects. Call after `close`. */
  async destroy(): Promise<void> {
    const { tag, markBase } = this.#options.node;
    // Use a pipe, because the state directory may already be gone and must not be recreated.
    await this.#nft.pipe(removalScript(tag));
    await this.#ipv6.remove();
    await this.#underlayGuard.remove();
    await this.#ipv6Ports?.end();
    await this.#relayGuard.table.remove();
    const left = await readKernelState(tag, markBase);
    const changes = diffKernelStates(left, emptyKernelState(), false);
    const devices = await containerDevices(tag);
    await runBatch('ip', [...changes.removeIp, ...devices.map((device) => `link del ${device}`)]);
    await this.#nft.remove();
    this.#forget();
  }

  #forget(): void {
    this.#kernel = undefined;
    this.#balancer = undefined;
  }

  /** True once the balancer's rules are installed. */
  get isReady(): boolean {
    return this.#balancer !== undefined;
  }

  /** Resolves when the balancer's rules are installed, or after a timeout. */
  async ready(): Promise<void> {
    if (this.isReady) return;
    let timer: NodeJS.Timeout | undefined;
    await new Promise<void>((resolve) => {
      this.#waiting.add(resolve);
      timer = setTimeout(() => {
        this.#waiting.delete(resolve);
        resolve();
      }, readyMsMax).unref();
    });
    clearTimeout(timer);
  }

  get answersIpv6(): boolean {
    return this.#ipv6Ports !== undefined;
  }

  /** Resolves when the kernel has the current desired state or a newer one. */
  reconcile(how: { isUrgent?: boolean } = {}): Promise<void> {
    if (how.isUrgent) this.#work.expedite();
    if (this.#closed)
      return Promise.reject(
        new EnxameError(
          'unavailable',
          "cannot update container networks: Enxame's networking on this node is stopping or has stopped",
        ),
      );
    return this.#work.ask();
  }

  /** Throws if the network was refused, and retries it immediately so that the container's next start may succeed. */
  requireOverlay(network: NetworkItem): void {
    try {
      this.#refused.require(network);
    } catch (error) {
      void this.#retryRefused().catch(() => undefined);
      throw error;
    }
  }

  async #retryRefused(): Promise<void> {
    if (!this.#refused.hasAny || this.#work.isWorking || this.#closed) return;
    await this.#refused.tryAgain(() => this.reconcile());
  }

  /** Creates the devices of node-local networks, for containers that start before the first cluster program arrives. */
  async makeLocalDevices(): Promise<void> {
    const { node, wanted } = this.#options;
    const state = desiredLocalState(
      wanted.local.networks,
      node.markBase,
      this.#overlapping(undefined).subnets,
    );
    if (state.parents.size > 0)
      await this.#makeParents(await readKernelState(node.tag, node.markBase), state);
  }

  /**
   * An incremental update fails if something else has changed our objects, so retry once by applying everything again.
   */
  async #reconcile(): Promise<void> {
    const delta = this.#kernel !== undefined;
    try {
      await this.#reconcileOnce();
    } catch (error) {
      this.#forget();
      if (!delta) throw error;
      await this.#reconcile();
    }
  }

  /** Returns the container subnets that overlap addresses at which the machine reaches other hosts. */
  #overlapping(program: NetworkProgram | undefined): { subnets: Set<string>; key: string } {
    const { node, wanted } = this.#options;
    const host = readHostRoutes(wanted.bridges);
    const used = usedAddresses({ servers: this.#options.servers(), peers: program?.peers ?? [] }, host);
    const own = wanted.local.networks.filter(({ subnet }) => !isFreeOnHost(subnet, host));
    const overlays =
      program?.networks
        .flatMap(partsOf)
        .filter(
          ({ subnet }) => !isFreeOnSite(subnet, host, node.siteNetworks) || usedAddressIn(subnet, used),
        ) ?? [];
    const subnets = [...own, ...overlays].map(({ subnet }) => subnet);
    return { subnets: new Set(subnets), key: `${hostRoutesKey(host)}|${subnets.join()}` };
  }

  /** Whether the machine's routes or the overlapping subnets have changed since the kernel was last programmed. */
  get isSiteChanged(): boolean {
    const { program } = this.#options.wanted;
    return (
      program !== undefined && this.#overlapping(this.#refused.withoutClashes(program)).key !== this.#siteKey
    );
  }

  /**
   * Repairs what other programs silently undo: a firewall restart flushes every table, systemd-networkd removes rules,
   * and sysctl re-enables filters. If the machine has gained a route that overlaps a container subnet, that route gets
   * precedence.
   */
  async #audit(): Promise<void> {
    const { node, wanted } = this.#options;
    await this.#retryRefused();
    if (!this.#balancer || this.#work.isWorking || this.#closed) return;
    await applySysctls(node.stateDir);
    await this.#options.routing.audit();
    await repairDeviceSysctls(node.tag, wanted.bridges);
    if (this.isSiteChanged || this.#singleRoutes.hasExpired(Date.now())) await this.reconcile();
    if (!this.#balancer || this.#work.isWorking || this.#closed) return;
    const { generation, tag } = this.#balancer.program;
    const { stdout } = await this.#options.listings.list('nft', [
      '-j',
      'list',
      'set',
      'ip',
      tableName(tag),
      'generation',
    ]);
    const devices = [...(this.#kernel?.devices.keys() ?? []), ...(this.#kernel?.parents.keys() ?? [])];
    if (this.#balancer.program.encrypted !== undefined) devices.push(this.#balancer.program.encrypted.device);
    const { rules = new Set<string>() } = this.#kernel ?? {};
    const whole =
      devices.every(hasDevice) &&
      (await this.#relayGuard.isWhole(this.#options.listings)) &&
      (await hasRules(rules, node.markBase));
    if (whole && readGeneration(stdout) === generation) {
      if (this.#ipv6Ports?.isWhole === false) await this.reconcile();
      return;
    }
    // A program that arrived meanwhile has already reapplied the kernel state, or is about to.
    if (this.#balancer?.program.generation !== generation || this.#work.isWorking) return;
    this.#forget();
    await this.reconcile();
  }

  async #reconcileOnce(): Promise<void> {
    const { node, wanted, local, links, withdrawals, sharedPorts } = this.#options;
    const { tag, markBase } = node;
    // Read the desired state once. A newer program may arrive during this run, and the IPv6 relay, its filter and the
    // balancer must all use the same one.
    const { program: whole, address, publishedPorts } = wanted;
    if (!whole) return;
    const program = this.#refused.withoutClashes(whole);
    await local.claim([
      ...program.settings.addressPools,
      ...program.networks.flatMap(partsOf).map((network) => network.subnet),
      ...wanted.local.networks.map((network) => network.subnet),
    ]);
    // Routes refer to a device by index, so everything must be applied again if the WireGuard device was recreated.
    if (await links.reconcile(whole, wanted.underlayMtu)) this.#kernel = undefined;
    const linked = links.device === undefined ? new Set<string>() : linkedNodes(program);
    const fresh = this.#kernel === undefined;
    const observed = this.#kernel ?? (await readKernelState(tag, markBase));
    const { subnets: overlapping, key: siteKey } = this.#overlapping(program);
    const next = desiredKernelState(this.#refused.without(program), {
      tag,
      markBase,
      address,
      mtu: wanted.overlayMtu(),
      local: wanted.local.networks,
      bridgeSubnet: local.subnet,
      bridgeAddress: local.address,
      bridgeIpv6: local.ipv6,
      overlapping,
      linked,
      singleRoutes: this.#singleRoutes.update(program, Date.now()),
    });
    await this.#makeParents(observed, next);
    const changes = diffKernelStates(observed, next, fresh);
    const moved = movedRoutes(observed, containerPrefix(tag), containerTable(markBase));
    this.#adoptsConnections ||= moved.size > 0;
    // Add routes before the rules that direct packets to them.
    const failures = await runBatch('ip', [...moved.values(), ...changes.addIp]);
    if (
      failures.length > 0 &&
      (await this.#refused.note(changes.newDevices, failures.join('; '), program.settings.dataPathPort))
    ) {
      // Some routes may have been added, so read the kernel's state again.
      this.#kernel = undefined;
      return this.#reconcileOnce();
    }
    if (fresh) await repairDeviceSysctls(tag, wanted.bridges);
    else await acceptAnySource(...changes.newDevices, ...wanted.bridges);
    failures.push(...(await runBatch('bridge', changes.addBridge)));
    const own = { ...node, address: wanted.innerAddress(program) };
    const kept = await sharedPorts.follow(publishedPorts);
    const flowTable = await this.#flows.use();
    const logGroup = await this.#options.logGroupFor(program);
    const { unreachable, isStopping } = withdrawals;
    const balanced = balancerProgramOf(program, own, withdrawals.tasksIn(program), {
      ...wanted.local,
      kept,
      logGroup,
      bridge: local.subnet,
      isBridgeClosed: node.own?.isBridgeClosed,
      overlapping,
      linked,
      adoptsConnections: this.#adoptsConnections,
      flowTable,
    });
    const balancer = { ...balanced, isStopping, lostBackends: this.#lost.update(program, Date.now()) };
    const relayed = this.answersIpv6 ? sharedPorts.relayed(publishedPorts) : [];
    const relay = (ports: readonly ServicePort[]): Promise<void> | undefined =>
      this.#ipv6Ports?.reconcile(ipv6PortsOf(ports, wanted.local));
    // If other programs keep some published ports, update the relay before the balancer. Otherwise it could forward
    // IPv6 clients to a program that listens only on 127.0.0.1.
    if (kept.length > 0) await relay(relayed.filter((port) => this.#relayGuard.covers(port)));
    // Yield between steps, each of which is slow if a container has tens of thousands of ports.
    await othersHaveTheirTurn();
    const ruleset = buildRuleset(balancer);
    await othersHaveTheirTurn();
    const script = await this.#nft.between(this.#balancer?.ruleset, ruleset);
    await this.#relayGuard.applyWith(script, relayed, fresh);
    await this.#flows.follow(this.#balancer?.ruleset.fixed !== ruleset.fixed);
    await this.#underlayGuard.apply(underlayGuardOf(program, balancer, { address, linked }), fresh);
    const ipv6Options = { tag, own: node.own, ipv6Bridge: local.ipv6?.subnet };
    const ipv6 = ipv6ProgramOf(ipv6Options, wanted.local, program, balancer);
    const ipv6Ruleset = buildIpv6Ruleset(ipv6);
    if (ipv6Ruleset && (fresh || this.#ipv6.ruleset === undefined)) {
      await this.#options.routing.prepare('ipv6');
      await applyIpv6Sysctls(node.stateDir);
    }
    await this.#ipv6.apply(ipv6Ruleset, fresh);
    await othersHaveTheirTurn();
    await relay(relayed);
    await othersHaveTheirTurn();
    const change = { fresh, hasLostPeer: [...unreachable].some((id) => !this.#unreachable.has(id)) };
    this.#unreachable = unreachable;
    this.#staleFlows.ipv4.follow(balancer, change);
    this.#staleFlows.ipv6.follow(ipv6, change);
    const lostBefore = new Set(this.#balancer?.program.lostBackends);
    if (balancer.lostBackends.some((address) => !lostBefore.has(address))) {
      // Empty the flow table, because offloaded connections would bypass the rule that resets them.
      if (flowTable === 'open') await emptyFlowTable().catch(() => undefined);
      const lost = new Set([...balancer.lostBackends, ...(ipv6?.lostBackends ?? [])]);
      if (node.ports !== undefined)
        nudgeClientsOf(lost, this.#options.connections, node.ports.binaryPath).catch((error: unknown) =>
          node.warn?.(`cannot reset the connections to a lost node: ${describeError(error)}`),
        );
    }
    // Fail only after updating the balancer, so that a route that cannot be added does not keep dead endpoints in it.
    if (failures.length > 0) throw new EnxameError('internal', failures.join('; '));
    this.#kernel = next;
    this.#siteKey = siteKey;
    // An empty script leaves the previous generation in the kernel, so keep the previous program too.
    if (script !== '' || !this.#balancer) this.#balancer = { program: balancer, ruleset };
    for (const go of this.#waiting) go();
    this.#waiting.clear();
    // Ignore errors, because the objects may already be gone with their device or removed by someone else.
    await runBatch('ip', changes.removeIp);
    await runBatch('bridge', forwardingRemovals(observed, next));
    this.#options.done(program, whole);
  }

  /** Devices that cannot be created are dropped from `wanted`, so that the next program retries them. */
  async #makeParents(observed: KernelState, wanted: KernelState): Promise<void> {
    const { node, wanted: network } = this.#options;
    const lines = parentAdditions(observed, wanted, deviceAlias(node.tag));
    if (lines.length === 0) return;
    await claimBridges(node.tag, network.bridges).catch((error: unknown) =>
      node.warn?.(describeError(error)),
    );
    await runBatch('ip', lines);
    for (const name of wanted.parents.keys()) if (!hasDevice(name)) wanted.parents.delete(name);
  }
}
