/** Reports a build's progress to its client. */
import type { Progress, StageInstruction, FromInstruction } from '#libs/images';
import type { ImageId } from '#libs/model';

export type BuildStep = StageInstruction | FromInstruction;

export interface BuildOutput {
  /** Called when an instruction starts, which also means that the previous one has finished. */
  step(instruction: BuildStep, place: { number: number; total: number }): void;
  /** Called when an ONBUILD trigger of the base image starts. */
  trigger(instruction: BuildStep): void;
  /** Called when the instruction's result was found in the cache. */
  cached(): void;
  /** Called after an instruction, with the resulting image. */
  image(id: ImageId | undefined): void;
  /** The builder's own messages: whole lines. */
  note(text: string): void;
  /** Receives a command's output as it arrives. */
  written(text: string, stream: 'stdout' | 'stderr'): void;
  /** Receives the progress of an image pull. */
  progress(line: Progress): void;
  done(id: ImageId, tags: readonly string[]): void;
}

/** Writes Docker's progress stream, with the messages of its classic builder. */
export class ClassicOutput implements BuildOutput {
  readonly #write: (line: Progress) => void;
  readonly #quiet: boolean;

  constructor(write: (line: Progress) => void, quiet: boolean) {
    this.#write = write;
    this.#quiet = quiet;
  }

  step({ text }: BuildStep, { number, total }: { number: number; total: number }): void {
    this.note(`Step ${number}/${total} : ${text}`);
    this.note('\n');
  }

  trigger(): void {
    // The classic output announces all triggers in a single message.
  }

  cached(): void {
    this.note(' ---> Using cache\n');
  }

  image(id: ImageId | undefined): void {
    this.note(` ---> ${id === undefined ? '' : shortId(id)}\n`);
  }

  note(text: string): void {
    if (!this.#quiet) this.#write({ stream: text });
  }

  /** Shows stderr in red. */
  written(text: string, stream: 'stdout' | 'stderr'): void {
    this.note(stream === 'stderr' ? `\u001b[91m${text}\u001b[0m` : text);
  }

  progress(line: Progress): void {
    if (!this.#quiet) this.#write(line);
  }

  /** In quiet mode, prints only the image ID. */
  done(id: ImageId, tags: readonly string[]): void {
    if (this.#quiet) {
      this.#write({ stream: `${id}\n` });
      return;
    }
    this.note(`Successfully built ${shortId(id)}\n`);
    for (const tag of tags) this.note(`Successfully tagged ${tag}\n`);
  }
}

/** Twelve digits, as Docker shows ids. */
export function shortId(id: string): string {
  return id.replace(/^sha256:/, '').slice(0, 12);
}
