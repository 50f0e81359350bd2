/** Sends the `enxame.check` of a stack's services when a deployment begins, and again at its end. */
import type { ClusterView, Service } from '#libs/model';
import { setTimeout as sleep } from 'node:timers/promises';
import type { DeployedService } from './deployment-table.js';

export interface CheckAnswer {
  passes: boolean;
  /** Such as `GET /ready got status 500`. */
  text: string;
}

type Ask = (view: ClusterView, service: Readonly<Service>) => Promise<CheckAnswer | undefined>;

/** At the end, a check is tried this many times, because the first try may use a connection that a restart has cut. */
const tries = 3;
const pauseMs = 1_000;

export class FinalChecks {
  /** By the entry in the deployment's content, and the moment. A new leader asks again. */
  readonly #answers = new WeakMap<object, Map<string, CheckAnswer | null | undefined>>();
  readonly #ask: Ask;
  readonly #onAnswer: () => void;

  constructor(ask: Ask, onAnswer: () => void) {
    this.#ask = ask;
    this.#onAnswer = onAnswer;
  }

  /** Null until the node has answered. Undefined if no task could be asked. */
  of(
    view: ClusterView,
    entry: DeployedService,
    moment: 'start' | 'before pruning' | 'end',
  ): CheckAnswer | null | undefined {
    const answers = this.#answers.get(entry) ?? new Map<string, CheckAnswer | null | undefined>();
    this.#answers.set(entry, answers);
    const service = view.serviceByName(entry.spec.Name);
    if (service !== undefined && !answers.has(moment)) {
      answers.set(moment, null);
      void this.#send(view, service, moment === 'start' ? 1 : tries).then((answer) => {
        answers.set(moment, answer);
        this.#onAnswer();
      });
    }
    return answers.get(moment);
  }

  async #send(
    view: ClusterView,
    service: Readonly<Service>,
    triesLeft: number,
  ): Promise<CheckAnswer | undefined> {
    const answer = await this.#ask(view, service).catch(() => undefined);
    if (answer?.passes !== false || triesLeft === 1) return answer;
    await sleep(pauseMs, undefined, { ref: false });
    return this.#send(view, service, triesLeft - 1);
  }
}
