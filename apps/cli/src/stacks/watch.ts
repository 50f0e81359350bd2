/** Shows a deployment's progress and result. The cluster runs the deployment, even if this process exits. */
import { ApiError, type ApiClient } from '#libs/api-client';
import type { Position } from '#libs/compose';
import { inComposeTerms } from '../deploy/compose-advice.js';
import type { Terminal } from '../deploy/terminal.js';
import { columns } from '../output.js';
import { retryDuringOutage } from '../retry-outage.js';
import { UserError } from '../user-error.js';
import { deadlineOf, nextVersion, readDeployment, type Deployment, type Step } from './deployments.js';
import { hasOwnReason, printFailure, printSuccess } from './result.js';
import { progressText, shortName } from './stack-lines.js';

export interface WatchOptions {
  /** Seconds. */
  timeout?: number;
  /** Where a service is in the Compose file. */
  sourceOf?(name: string): { key: string; at: Position } | undefined;
  shownWarnings?(name: string, warnings: readonly string[]): string[];
  /** The notes that the plan has shown already. */
  shownNotes?: readonly string[];
  beforeSuccess?(): Promise<void>;
}

/** A deployment that ended longer ago than this is reported in the past tense. */
const freshMs = 15_000;

const howToGoOn = ({ stack }: Deployment): string =>
  `Follow it with "enxame stack status ${stack} --watch", or stop it with "enxame stack cancel ${stack}"`;

export function reportDetached(deployment: Deployment, terminal: Terminal): void {
  terminal.print(`Started deployment ${deployment.number} of ${deployment.stack}. ${howToGoOn(deployment)}.`);
}

/**
 * Throws unless the deployment succeeds with all its services up, or waits for promotion. An automatic undo is watched
 * too, but does not make it a success.
 */
export async function watchToEnd(
  api: ApiClient,
  started: Deployment,
  terminal: Terminal,
  options: WatchOptions = {},
): Promise<void> {
  const { stack } = started;
  for (const [signal, code] of [
    ['SIGINT', 130],
    ['SIGTERM', 143],
  ] as const) {
    process.once(signal, () => {
      console.error(`\nenxame: interrupted. The deployment goes on. ${howToGoOn(started)}`);
      process.exit(code);
    });
  }
  const untilMs = deadlineOf(options.timeout);
  const nameOf = (name: string): string => options.sourceOf?.(name)?.key ?? shortName(stack, name);
  const follow = async (first: Deployment): Promise<Deployment> => {
    const progress = new Progress(terminal, nameOf, options);
    for (let current = first; ; current = await watchNext(api, current, untilMs)) {
      const isOver = current.state !== 'running' || performance.now() >= untilMs;
      progress.show(current, isOver);
      if (!isOver) continue;
      if (!['succeeded', 'waiting'].includes(current.state))
        await printFailure(api, current, nameOf, terminal);
      if (current.state !== 'running') return current;
      throw new UserError(
        `--timeout expired, but deployment ${current.number} of ${stack} goes on. ${howToGoOn(current)}`,
      );
    }
  };
  let ended = await follow(started);
  while (ended.undoneBy !== undefined) {
    const { undoneBy } = ended;
    const undo = await retryDuringOutage(() => readDeployment(api, stack, undoneBy));
    terminal.print('', `Returning to deployment ${undo.restores}`);
    ended = await follow(undo);
  }
  if (ended.causedBy !== undefined) {
    const cause = await readDeployment(api, stack, ended.causedBy).catch(() => undefined);
    const isBack = ended.state === 'succeeded';
    if (started.causedBy !== undefined && cause?.reason)
      terminal.print(`Deployment ${cause.number}: ${cause.reason}`);
    if (isBack) terminal.print(...ended.notes);
    throw new UserError(
      `the ${started.kind === 'undo' && started.causedBy === undefined ? 'undo' : 'deployment'} of ${stack} ${cause?.state === 'cancelled' ? 'was cancelled' : 'failed'}, and ${isBack ? `the stack is back at deployment ${ended.restores}` : `the return to deployment ${ended.restores} did not succeed`}`,
    );
  }
  if (ended.state === 'failed')
    throw new UserError(
      `the ${ended.kind === 'undo' ? 'undo' : 'deployment'} of ${stack} failed${hasOwnReason(ended) ? `: ${inComposeTerms(ended.reason!)}` : ''}`,
    );
  if (ended.state === 'cancelled' || ended.state === 'replaced')
    throw new UserError(
      `deployment ${ended.number} of ${stack} was ${ended.state === 'replaced' ? 'replaced: ' : ''}${ended.reason}`,
    );
  if (ended.state === 'waiting' && ended.reason !== undefined)
    throw new UserError(`${stack} waits for a promotion, but ${ended.reason}`);
  // Report trouble only if the deployment had ended before the watch. Otherwise it has only just been judged.
  if (ended.trouble && started.state !== 'running' && !ended.notUp)
    throw new UserError(`deployment ${ended.number} of ${stack} succeeded, but now ${ended.trouble}`);
  await options.beforeSuccess?.();
  const isPast = Date.now() - Date.parse(started.endedAt ?? '') > freshMs;
  const notes = ended.notes.filter((note) => !options.shownNotes?.includes(note));
  await printSuccess(api, { ...ended, notes }, nameOf, terminal, isPast);
}

/** Like `nextVersion`, but says that the deployment goes on if the token has expired meanwhile. */
export function watchNext(api: ApiClient, current: Deployment, untilMs: number): Promise<Deployment> {
  return nextVersion(api, current, untilMs).catch((error: unknown) => {
    if (!(error instanceof ApiError) || ![401, 403].includes(error.status)) throw error;
    throw new UserError(
      `${error.message}. Deployment ${current.number} of ${current.stack} goes on. ${howToGoOn(current)}`,
    );
  });
}

class Progress {
  readonly #terminal: Terminal;
  readonly #nameOf: (name: string) => string;
  readonly #options: WatchOptions;
  readonly #printed = new Map<string, string>();

  constructor(terminal: Terminal, nameOf: (name: string) => string, options: WatchOptions) {
    this.#terminal = terminal;
    this.#nameOf = nameOf;
    this.#options = options;
  }

  show({ stack, steps }: Deployment, isOver: boolean): void {
    for (const step of steps) this.#warn(step);
    const services = steps.filter(({ action }) => action !== 'remove');
    const titleOf = ({ kind, name }: Step): string =>
      kind === 'volume' ? `volume ${name}` : this.#nameOf(name);
    const lines = columns(services.map((step) => [titleOf(step), progressText(stack, step)]));
    const rows = services
      .map((step, index) => ({ step, line: lines[index]! }))
      .filter(({ step }) => !isQuiet(step) || this.#printed.has(titleOf(step)));
    const isLive = this.#terminal.canRedraw(services.length);
    if (isLive) this.#terminal.showLive(isOver ? [] : rows.map(({ line }) => line));
    for (const { step, line } of rows) {
      if (isLive ? isOver : this.#printed.get(titleOf(step)) !== line) this.#terminal.print(line);
      this.#printed.set(titleOf(step), line);
    }
    for (const { kind, name, isRemoved } of steps) {
      const line = `Removed ${kind} ${name}`;
      if (!isRemoved || this.#printed.has(line)) continue;
      this.#printed.set(line, line);
      this.#terminal.print(line);
    }
  }

  #warn({ name, action, warnings }: Step): void {
    const { at } = this.#options.sourceOf?.(name) ?? {};
    const subject = `${at ? `${at.file}:${at.line}: ` : ''}service ${this.#nameOf(name)}: `;
    for (const warning of this.#options.shownWarnings?.(name, warnings) ?? warnings)
      this.#terminal.warn(
        action === 'remove' && warning.includes(name) ? warning : subject + inComposeTerms(warning),
      );
  }
}

/** An unchanged service is mentioned only if it takes a while or fails. */
function isQuiet({ action, state, text }: Step): boolean {
  if (text === '') return true;
  return action === 'keep' && ['queued', 'skipped', 'ready', 'done'].includes(state);
}
