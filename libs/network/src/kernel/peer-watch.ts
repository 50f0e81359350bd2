/**
 * Finds the nodes whose tasks this node cannot reach, without a leader. Only nodes with endpoints are probed. If there
 * are more than `checksPerRoundMax`, they take turns, and a node that leaves a client's SYN unanswered is also probed
 * out of turn.
 */
import { setImmediate as afterPendingInput } from 'node:timers/promises';
import type { NetworkProgram } from '../contract.js';

/** `absent` means that a kernel reported the address as unreachable, as happens after a reboot. */
export type ProbeResult = 'answered' | 'absent' | 'silent';

const roundMsDefault = 500;
export const checksPerRoundMax = 32;
/** A node is unreachable if this many probes, half a round apart, all go unanswered. */
const probesPerCheck = 4;
/** The time from when a node goes silent until the others stop using it, with a margin. */
export const noticeMsMax = 2_500;

export interface PeerWatchOptions {
  /** Resolves with `silent` when the signal is aborted. */
  probe(address: string, program: NetworkProgram, signal: AbortSignal): Promise<ProbeResult>;
  /** Addresses of tasks that clients are waiting for. */
  unanswered(): Promise<string[]>;
  changed(unreachable: ReadonlySet<string>): void;
  warn(reason: string): void;
  /** Shortened by tests. */
  roundMs?: number;
}

interface Peer {
  id: string;
  /** One address for each of its endpoints. */
  addresses: string[];
  /** The index of the address to probe next. It stays on an address that answers. */
  turn: number;
  result: ProbeResult;
  checkedInRound: number;
  isBeingChecked: boolean;
}

export class PeerWatch {
  readonly #options: PeerWatchOptions;
  readonly #roundMs: number;
  #program: NetworkProgram | undefined;
  /** The program that the two maps were built from. They are rebuilt once a round at most. */
  #indexed: NetworkProgram | undefined;
  #peers = new Map<string, Peer>();
  #byAddress = new Map<string, Peer>();
  #unreachable: ReadonlySet<string> = new Set();
  #round = 0;
  #isOn = false;
  #isReadingUnanswered = false;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: PeerWatchOptions) {
    this.#options = options;
    this.#roundMs = options.roundMs ?? roundMsDefault;
  }

  /** Call once the kernel has this program's routes. */
  follow(program: NetworkProgram): void {
    this.#program = program;
    if (this.#isOn) this.start();
  }

  start(): void {
    this.#isOn = true;
    this.#timer ??= setInterval(() => this.#runRound(), this.#roundMs).unref();
  }

  stop(): void {
    this.#isOn = false;
    this.#pause();
  }

  /** Stops probing until the next program arrives. */
  #pause(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  #runRound(): void {
    this.#index();
    if (this.#peers.size === 0) return this.#pause();
    this.#round++;
    const idle = [...this.#peers.values()].filter(({ isBeingChecked }) => !isBeingChecked);
    if (this.#peers.size > checksPerRoundMax) {
      idle.sort((a, b) => a.checkedInRound - b.checkedInRound);
      // Up to half of a round goes to unreachable nodes, so that one that is back need not wait for its turn.
      const first = idle.filter(({ result }) => result !== 'answered').slice(0, checksPerRoundMax / 2);
      idle.unshift(...first);
      void this.#checkUnanswered();
    }
    for (const peer of [...new Set(idle)].slice(0, checksPerRoundMax))
      void this.#check(peer, this.#roundMs / 2);
  }

  async #checkUnanswered(): Promise<void> {
    if (this.#isReadingUnanswered) return;
    this.#isReadingUnanswered = true;
    // A failure is harmless: every node is still probed in its turn.
    const addresses = await this.#options.unanswered().catch(() => []);
    this.#isReadingUnanswered = false;
    const suspects = [...new Set(addresses.flatMap((address) => this.#byAddress.get(address) ?? []))].filter(
      ({ result, isBeingChecked }) => result === 'answered' && !isBeingChecked,
    );
    // Send these probes at shorter intervals, because the client has already waited a second.
    for (const peer of suspects.slice(0, checksPerRoundMax)) void this.#check(peer, this.#roundMs / 5);
  }

  #index(): void {
    const program = this.#program;
    if (program === undefined || program === this.#indexed) return;
    this.#indexed = program;
    const known = new Set(program.networks.map(({ id }) => id));
    const before = this.#peers;
    this.#peers = new Map();
    this.#byAddress = new Map();
    for (const { nodeId: id, networks } of program.balance.flatMap(({ endpoints }) => endpoints)) {
      const addresses = networks
        .filter(({ networkId }) => known.has(networkId))
        .map(({ address }) => address);
      if (addresses[0] === undefined) continue;
      let peer = this.#peers.get(id);
      if (peer === undefined) {
        peer = before.get(id) ?? {
          id,
          addresses: [],
          turn: 0,
          result: 'answered',
          checkedInRound: 0,
          isBeingChecked: false,
        };
        peer.addresses = [];
        this.#peers.set(id, peer);
      }
      peer.addresses.push(addresses[0]);
      for (const address of addresses) this.#byAddress.set(address, peer);
    }
    // Probe nobody if all endpoints are on one node, because the balancer has no other node to switch to.
    if (this.#peers.size < 2) this.#peers.clear();
    this.#publish();
  }

  async #check(peer: Peer, pauseMs: number): Promise<void> {
    peer.isBeingChecked = true;
    peer.checkedInRound = this.#round;
    const over = new AbortController();
    let result = 'silent' as ProbeResult;
    let endPause = (): void => undefined;
    for (let sent = 0; sent < probesPerCheck && result !== 'answered'; sent++) {
      const turn = peer.turn++ % peer.addresses.length;
      void this.#options.probe(peer.addresses[turn]!, this.#indexed!, over.signal).then((answer) => {
        if (over.signal.aborted || result === 'answered' || answer === 'silent') return;
        result = answer;
        if (answer !== 'answered') return;
        peer.turn = turn;
        endPause();
      });
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, pauseMs).unref();
        endPause = () => (clearTimeout(timer), resolve());
      });
    }
    // If this process was stalled, its timers fire before it reads the replies that arrived meanwhile.
    if (result !== 'answered') await afterPendingInput();
    // Passing a reason avoids creating an exception and a stack trace, which matters because this runs constantly.
    over.abort('checked');
    peer.isBeingChecked = false;
    if (peer.result === result) return;
    peer.result = result;
    this.#publish();
  }

  #publish(): void {
    if (!this.#isOn) return;
    const { self, peers = [] } = this.#indexed ?? {};
    const failing = [...this.#peers.values()].filter(({ result }) => result !== 'answered');
    // This node's own tasks are probed as a control. If neither they nor any peer answer, the local firewall probably
    // drops the probes, so no node is declared unreachable.
    const isControlSilent = failing.some(({ id, result }) => id === self && result === 'silent');
    const unreachable = new Set(
      isControlSilent && failing.length === this.#peers.size
        ? []
        : failing.filter(({ id }) => !(id === self && isControlSilent)).map(({ id }) => id),
    );
    const before = this.#unreachable;
    if (unreachable.size === before.size && [...unreachable].every((id) => before.has(id))) return;
    this.#unreachable = unreachable;
    this.#options.changed(unreachable);
    for (const { id, hostname } of peers) {
      if (unreachable.has(id) && !before.has(id))
        this.#options.warn(
          `cannot reach tasks on ${hostname}; sending new connections to tasks on other nodes`,
        );
      else if (before.has(id) && !unreachable.has(id) && this.#peers.has(id))
        this.#options.warn(`resumed sending new connections to tasks on ${hostname}`);
    }
  }
}
