/**
 * Checks that this node can reach the others: their ports, and their end of the overlay with full-size packets. A
 * closed port between two nodes breaks some connections of some services, and nothing else explains why.
 */
import { splitHostPort, warningEndings, type LinkFault, type LinkReport, type NodeId } from '#libs/model';
import { heardByOverlay, tryOverlay, type OverlayResult, type PeerLink } from '#libs/network';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';

export interface LinkCheckOptions {
  links(): PeerLink[];
  managers(): readonly { nodeId: string; address: string }[];
  enginePort: number;
  /** The path of `enxame-ports`, which sends the overlay's test packets. */
  portsPath: string;
  /** Replaced by tests. Defaults to real network probes. */
  trials?: {
    port(host: string, port: number): Promise<PortAnswer>;
    overlay(link: PeerLink): Promise<OverlayResult>;
  };
  heard?: typeof heardByOverlay;
  fraction?(): number;
  /** Shortened by tests. Defaults to `settleMsDefault`. */
  settleMs?: number;
}

type PortAnswer = 'open' | 'refused' | 'silent';

const firstAfterMs = 20_000;
const usualPauseMs = 10 * 60_000;
/** A shorter pause while there is a fault, so that recovery is noticed soon. */
const faultPauseMs = 15_000;
const connectWaitMs = 2_000;
/**
 * conntrack reports ages in whole seconds, so packets that arrived less than a second before a check cannot be told
 * apart from the check's own.
 */
const settleMsDefault = 1_100;
/** In a large cluster, each check tests a random sample of this many nodes. */
const nodesAtOnce = 32;

export class LinkCheck {
  readonly #options: LinkCheckOptions;
  #report: LinkReport | undefined;
  #running: Promise<LinkReport> | undefined;
  #next: Promise<LinkReport> | undefined;
  /** `heard` counts packets of other nodes that came after this moment. */
  #heardSinceMs = Number.NEGATIVE_INFINITY;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: LinkCheckOptions) {
    this.#options = options;
  }

  start(): void {
    this.#schedule(firstAfterMs);
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  /** Brings the next check forward, because a link seems to be broken. */
  suspect(): void {
    if (this.#timer !== undefined) this.#schedule(0);
  }

  #schedule(afterMs: number): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(async () => {
      const { faults, tried } = await (this.#next ?? this.#try());
      if (this.#timer === undefined) return;
      this.#schedule(faults.length > 0 ? faultPauseMs : tried === 0 ? firstAfterMs : usualPauseMs);
    }, afterMs).unref();
  }

  async look(isAnew: boolean): Promise<LinkReport | undefined> {
    return isAnew ? this.#probe() : this.#report;
  }

  /**
   * Returns the nodes whose overlay packets have arrived since this node's last check began. All nodes are asked to
   * check at the same time.
   */
  async heard(): Promise<NodeId[]> {
    const { links, heard = heardByOverlay } = this.#options;
    // Skip the lookup if the last check reached every node. It needs a subprocess and a pass over all connections, and
    // matters only if the overlay is blocked, which both ends notice.
    if (this.#report?.faults.length === 0 && this.#report.tried >= links().length) return [];
    const ageMs = performance.now() - this.#heardSinceMs;
    return Number.isFinite(ageMs) ? heard(links(), ageMs) : [];
  }

  /** Warnings for `docker info`. */
  warnings(): string[] {
    return (this.#report?.faults ?? []).map(({ hostname, port, how, packetBytes }) =>
      how === 'narrow'
        ? `WARNING: packets of ${packetBytes} bytes do not reach ${hostname} through the overlay; ${warningEndings.blockedLink}`
        : `WARNING: ${hostname} does not answer this node at ${port}; ${warningEndings.blockedLink}`,
    );
  }

  /**
   * Runs a new check after any running one. A running check may have tested a port just before that port was closed.
   */
  #probe(): Promise<LinkReport> {
    const { settleMs = settleMsDefault } = this.#options;
    const sinceMs = performance.now() + settleMs;
    this.#next ??= Promise.all([sleep(settleMs), this.#running]).then(() => {
      this.#next = undefined;
      const report = this.#try();
      this.#heardSinceMs = sinceMs;
      return report;
    });
    return this.#next;
  }

  #try(): Promise<LinkReport> {
    this.#running ??= this.#tryAll().finally(() => (this.#running = undefined));
    return this.#running;
  }

  async #tryAll(): Promise<LinkReport> {
    const { fraction = Math.random } = this.#options;
    this.#heardSinceMs = performance.now();
    const all = this.#options.links().map((link) => ({ link, place: fraction() }));
    const links = all.sort((a, b) => a.place - b.place).slice(0, nodesAtOnce);
    const results = await Promise.all(links.map(({ link }) => this.#test(link)));
    this.#report = {
      tried: links.length,
      faults: results.flatMap(({ faults }) => faults),
      untested: results.flatMap(({ untested }) => untested),
    };
    return this.#report;
  }

  async #test(link: PeerLink): Promise<Required<Omit<LinkReport, 'tried'>>> {
    const { enginePort, managers, portsPath } = this.#options;
    const trials = this.#options.trials ?? { port: tryPort, overlay: () => tryOverlay(portsPath, link) };
    const { nodeId: to, hostname, packetBytes, overlayPort } = link;
    const manager = managers().find(({ nodeId }) => nodeId === to)?.address;
    const clusterPort = manager === undefined ? [] : [splitHostPort(manager).port];
    const ports = [...clusterPort, enginePort].map(async (port): Promise<LinkFault[]> => {
      const how = await trials.port(link.address, port);
      return how === 'open' ? [] : [{ to, hostname, port: `${port}/tcp`, how }];
    });
    const [how, ...others] = await Promise.all([trials.overlay(link), ...ports]);
    if (typeof how === 'object')
      return { faults: others.flat(), untested: [{ to, hostname, reason: how.untested }] };
    const closed = how === 'open' ? [] : [{ to, hostname, port: `${overlayPort}/udp`, how, packetBytes }];
    // If an encrypted link is silent, report only its UDP port, because the traffic of the other ports goes through it.
    const isOnlyFault = link.isLinked === true && how === 'silent';
    return { faults: isOnlyFault ? closed : [...others.flat(), ...closed], untested: [] };
  }
}

function tryPort(host: string, port: number): Promise<PortAnswer> {
  return new Promise((resolve) => {
    const connection = connect({ host, port });
    const end = (answer: PortAnswer): void => {
      clearTimeout(deadline);
      // Send a reset, because the TLS port would keep a half-closed connection open.
      connection.resetAndDestroy();
      resolve(answer);
    };
    const deadline = setTimeout(() => end('silent'), connectWaitMs);
    connection.once('connect', () => end('open'));
    connection.once('error', ({ code }: NodeJS.ErrnoException) =>
      end(code === 'ECONNREFUSED' ? 'refused' : 'silent'),
    );
  });
}
