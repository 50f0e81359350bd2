/**
 * A client runs one operation at a time on a few keys, through members that it picks, and records the calls and
 * responses. A read without a response is retried on another member. A write is not, because the driver itself must
 * retry it and apply it at most once.
 */
import type { KeyValueInput } from './linearizability/key-value.js';
import type { ClientOutcome, Packet } from './packets.js';
import type { World } from './world.js';

const attemptsMax = 12;

interface Asking {
  historyId: number;
  input: KeyValueInput;
  attempts: number;
}

export class Client {
  answered = 0;
  #sequence = 0;
  #asking: Asking | undefined;
  #attemptId = 0;
  readonly #planned: { input: KeyValueInput; through?: string }[] = [];
  #isDrawing = true;
  #writes = 0;
  readonly #world: World;

  constructor(
    world: World,
    readonly id: string,
  ) {
    this.#world = world;

    world.network.attach(id, (_, packet) => this.#receive(packet));
  }

  get isBusy(): boolean {
    return this.#asking !== undefined || this.#planned.length > 0;
  }

  start(): void {
    this.#thinkThenAsk();
  }

  /** Stops generating random operations. The current one still completes. */
  stopDrawing(): void {
    this.#isDrawing = false;
  }

  /** Queues an operation. Its first attempt goes to the member `through`, if given. */
  plan(input: KeyValueInput, through?: string): void {
    this.#planned.push({ input, ...(through === undefined ? {} : { through }) });
    if (this.#asking === undefined) this.#askNext();
  }

  #thinkThenAsk(): void {
    this.#world.scheduler.after(
      this.#world.random.below(this.#isDrawing ? this.#world.options.thinkMsMax : 10),
      () => this.#askNext(),
    );
  }

  #askNext(): void {
    if (this.#asking !== undefined) return;
    const next = this.#planned.shift() ?? (this.#isDrawing ? { input: this.#draw() } : undefined);
    if (next === undefined) return;
    if (next.input.op !== 'get') this.#sequence++;
    this.#asking = {
      historyId: this.#world.history.call(this.id, next.input),
      input: next.input,
      attempts: 0,
    };
    this.#attempt(next.through);
  }

  #attempt(through?: string): void {
    const asking = this.#asking;
    const world = this.#world;
    if (asking === undefined) return;
    if (asking.attempts++ >= attemptsMax) {
      return this.#giveUp();
    }
    const id = ++this.#attemptId;
    const to = through ?? world.random.pick(world.contacts());
    const request = { id, client: this.id, sequence: this.#sequence, input: asking.input };
    world.send(this.id, to, { kind: 'request', request });
    const isOnlyChance = asking.input.op !== 'get';
    const patienceMs = (300 + world.random.below(1200)) * (isOnlyChance ? 8 : 1);
    world.scheduler.after(patienceMs, () => {
      if (this.#attemptId !== id || this.#asking !== asking) return;
      if (isOnlyChance) this.#giveUp();
      else this.#attempt();
    });
  }

  /** Leaves the operation in the history without an answer: its outcome is unknown. */
  #giveUp(): void {
    this.#asking = undefined;
    this.#thinkThenAsk();
  }

  #receive(packet: Packet): void {
    if (packet.kind !== 'response' || this.#asking === undefined || packet.id !== this.#attemptId) return;
    this.#attemptId++;
    this.#answer(this.#asking, packet.outcome);
  }

  #answer(asking: Asking, outcome: ClientOutcome): void {
    const world = this.#world;
    if (outcome.kind === 'unknown') return this.#giveUp();
    if (outcome.kind === 'again') {
      world.scheduler.after(20 + world.random.below(200), () => {
        if (this.#asking === asking) this.#attempt();
      });
      return;
    }
    world.history.answer(asking.historyId, outcome.output);
    this.answered++;
    this.#asking = undefined;
    this.#thinkThenAsk();
  }

  #draw(): KeyValueInput {
    const { random, options } = this.#world;
    const key = `k${random.below(options.keys) + 1}`;
    const value = `${this.id}.${++this.#writes} `;
    const dice = random.fraction();
    const { readShare } = this.#world.options;
    if (dice < readShare) return { op: 'get', key };
    const kind = random.fraction();
    if (kind < 0.45) return { op: 'append', key, value };
    if (kind < 0.75) return { op: 'put', key, value };
    return { op: 'cas', key, expected: this.#world.lastSeen(key), value };
  }
}
