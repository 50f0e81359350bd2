/** The machines and the network of the leases' simulation. Their agents use the real `LeaseHolder` and `Witness`. */
import { LeaseHolder, Witness, type Grants, type LeaseTerms } from '#libs/leases';
import type { NodeId } from '#libs/model';
import type { SeededRandom } from '#libs/sim';
import { ExtensionTimes } from '../extension-times.js';

export const tickMs = 1_000;
/** A guard may take this long to kill. */
const killMs = 500;

export class Machine {
  readonly id: NodeId;
  readonly #rate: number;
  readonly #network: Network;
  readonly #makeGrants: (startedAtMs: number) => Grants;
  #bootedAtMs = 0;
  isOn = true;
  isFrozen = false;
  /** Its manager's memory. */
  extensions = new ExtensionTimes();
  /** Absent while no agent runs. */
  agent: { holder: LeaseHolder; witness: Witness; query?: object | undefined; askedAtMs: number } | undefined;
  /** These outlive the agent, but not a reboot. */
  readonly deadlines = new Map<string, number>();
  database: { isGuarded: boolean } | undefined;
  /** What the last assignment said. */
  told = { index: 0, isHome: false, isOffered: false };
  /** These are on the disk. A copy has the writes up to `untilMs`, and is incomplete without it. */
  saved: readonly LeaseTerms[] = [];
  readonly copies = new Map<string, { untilMs?: number; isPromoted?: true }>();
  isDiskFull = false;
  /** How often a guard has killed the database. */
  kills = 0;

  constructor(id: string, rate: number, network: Network, makeGrants: (startedAtMs: number) => Grants) {
    this.id = id as NodeId;
    this.#rate = rate;
    this.#network = network;
    this.#makeGrants = makeGrants;
    this.#bootedAtMs = network.nowMs - 1e6;
    this.startAgent();
  }

  /** The machine's boot clock. */
  get nowMs(): number {
    return (this.#network.nowMs - this.#bootedAtMs) * this.#rate;
  }

  get isAwake(): boolean {
    return this.agent !== undefined && !this.isFrozen;
  }

  startAgent(): void {
    if (!this.isOn || this.agent !== undefined) return;
    this.extensions = new ExtensionTimes();
    const holder = new LeaseHolder(this.deadlines, this.saved, () => this.database !== undefined);
    this.agent = { holder, witness: new Witness(this.#makeGrants(this.nowMs)), askedAtMs: -Infinity };
    this.told = { ...this.told, isHome: false, isOffered: false };
    this.isFrozen = false;
  }

  powerOff(): void {
    this.isOn = false;
    this.agent = this.database = undefined;
    this.deadlines.clear();
  }

  boot(): void {
    if (!this.isOn) this.#bootedAtMs = this.#network.nowMs;
    this.isOn = true;
    this.startAgent();
  }

  /** The guard works whatever the agent does. Only a running agent starts the database and saves the leases. */
  tick(): void {
    const deadlineMs = Math.min(...this.deadlines.values());
    if (this.deadlines.size === 0 && this.database) this.database.isGuarded = false;
    if (this.database?.isGuarded && this.nowMs >= deadlineMs + killMs) {
      this.database = undefined;
      this.kills++;
    }
    if (!this.isAwake) return;
    if (this.told.isHome && this.nowMs < deadlineMs) this.database ??= { isGuarded: this.deadlines.size > 0 };
    const { holder } = this.agent!;
    if (!this.isDiskFull && this.saved !== holder.leases) holder.markSaved((this.saved = holder.leases));
  }
}

export class Network {
  nowMs: number;
  /** `a>b`: nothing gets from a to b. */
  readonly cuts = new Set<string>();
  /** One message in this many is delayed for longer than a lease. */
  slowOneIn = Infinity;
  /** This share of the others arrives in the tick in which it was sent. */
  promptShare = 0.9;
  readonly #random: SeededRandom;
  #events: { atMs: number; to?: Machine; agent?: object; run(): void }[] = [];

  constructor(nowMs: number, random: SeededRandom) {
    this.nowMs = nowMs;
    this.#random = random;
  }

  passes(from: Machine, to: Machine): boolean {
    return from.isOn && to.isOn && (this.cuts.size === 0 || !this.cuts.has(`${from.id}>${to.id}`));
  }

  links(a: Machine, b: Machine): boolean {
    return this.passes(a, b) && this.passes(b, a);
  }

  after(ms: number, run: () => void): void {
    this.#events.push({ atMs: this.nowMs + ms, run });
  }

  /** A message to a manager. */
  send(from: Machine, to: Machine, run: () => void): void {
    if (this.passes(from, to)) this.after(this.delayMs(), run);
  }

  /** The message waits while the agent is frozen, and is lost if the agent ends. */
  sendToAgent(from: Machine, to: Machine, run: () => void): void {
    if (this.passes(from, to) && to.agent)
      this.#events.push({ atMs: this.nowMs + this.delayMs(), to, agent: to.agent, run });
  }

  delayMs(): number {
    const draw = this.#random.fraction();
    return draw < 1 / this.slowOneIn ? this.#random.below(60) * tickMs : draw < this.promptShare ? 0 : tickMs;
  }

  deliver(): void {
    const waiting = [];
    // The list grows meanwhile, so an answer without a delay arrives in the same tick.
    for (const event of this.#events) {
      if (event.agent !== event.to?.agent) continue;
      if (event.atMs > this.nowMs || event.to?.isFrozen) waiting.push(event);
      else event.run();
    }
    this.#events = waiting;
  }
}
