/** Reports a build's steps to a BuildKit client. */
import type { Progress } from '#libs/images';
import type { BuildOutput, BuildStep } from '../build/build-output.js';
import type { BuildProgress, ProgressStep } from './build-progress.js';
import { isShown } from './step-names.js';

export class StepOutput implements BuildOutput {
  readonly #steps: BuildProgress;
  readonly #names: ReadonlyMap<BuildStep, string>;
  #current: ProgressStep | undefined;
  /** The line number of the current instruction. */
  line = 0;

  constructor(steps: BuildProgress, names: ReadonlyMap<BuildStep, string>) {
    this.#steps = steps;
    this.#names = names;
  }

  step(instruction: BuildStep): void {
    this.#current?.end();
    this.line = instruction.line;
    const name = this.#names.get(instruction);
    this.#current = name === undefined ? undefined : this.#steps.step(name);
  }

  trigger(instruction: BuildStep): void {
    if (!isShown(instruction)) return;
    this.#current?.end();
    this.#current = this.#steps.step(`ONBUILD ${instruction.text.split('\n')[0]}`);
  }

  cached(): void {
    this.#current?.cached();
  }

  written(text: string, stream: 'stdout' | 'stderr'): void {
    this.#current?.log(text, stream);
  }

  /** Progress of pulled layers; a message without an id is about the whole image. */
  progress({ id, status = '', progressDetail }: Progress): void {
    if (id === undefined) return;
    const isDone = status === 'Pull complete' || status === 'Already exists';
    this.#current?.status(id, { ...progressDetail, isDone });
  }

  image(): void {
    // BuildKit's progress does not show intermediate images.
  }

  note(): void {
    // Only the classic builder shows these messages.
  }

  done(): void {
    this.#current?.end();
  }

  failed(message: string): void {
    this.#current?.end(message);
  }
}
