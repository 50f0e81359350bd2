/**
 * Writes to unix datagram sockets, which Node.js does not support, through a small helper process (`datagrams.h`). The
 * process runs while any connection is open.
 */
import { EnxameError } from '#libs/model';
import { spawn, type ChildProcessByStdio } from 'node:child_process';
import type { Readable, Writable } from 'node:stream';
import { getSystemErrorName } from 'node:util';

export class DatagramRelay {
  readonly #program: string;
  #process: RelayProcess | undefined;
  #connections = 0;

  /** `program` is the launcher's binary. */
  constructor(program: string) {
    this.#program = program;
  }

  /** Call `close` exactly once. */
  connect(path: string): { send(messages: readonly Buffer[]): Promise<void>; close(): void } {
    this.#connections++;
    return {
      send: (messages) => {
        if (this.#process?.hasEnded !== false) this.#process = new RelayProcess(this.#program);
        return this.#process.send(path, messages);
      },
      close: () => {
        if (--this.#connections > 0) return;
        this.#process?.end();
        this.#process = undefined;
      },
    };
  }
}

interface Sending {
  path: string;
  unanswered: number;
  /** The error that the relay reported, or 0. */
  errno: number;
  settle(error?: Error): void;
}

class RelayProcess {
  hasEnded = false;
  readonly #child: ChildProcessByStdio<Writable, Readable, null>;
  /** The pending sends, in the order of their messages. */
  readonly #sending: Sending[] = [];

  constructor(program: string) {
    this.#child = spawn(program, ['--datagrams'], { stdio: ['pipe', 'pipe', 'ignore'] });
    const ended = (cause?: Error): void => {
      this.hasEnded = true;
      const error = new EnxameError(
        'unavailable',
        'the helper process that forwards log messages has exited',
        { cause },
      );
      for (const { settle } of this.#sending.splice(0)) settle(error);
    };
    this.#child.on('error', ended).on('close', () => ended());
    this.#child.stdin.on('error', ended);
    this.#child.stdout.on('data', (answers: Buffer) => {
      for (const errno of answers) this.#answered(errno);
    });
  }

  send(path: string, messages: readonly Buffer[]): Promise<void> {
    if (messages.length === 0) return Promise.resolve();
    return new Promise((resolve, reject) => {
      const settle = (error?: Error): void => (error ? reject(error) : resolve());
      this.#sending.push({ path, unanswered: messages.length, errno: 0, settle });
      this.#child.stdin.write(
        Buffer.concat(messages.flatMap((message) => framed(Buffer.from(path), message))),
      );
    });
  }

  end(): void {
    this.#child.stdin.end();
  }

  #answered(errno: number): void {
    const [first] = this.#sending;
    if (first === undefined) return;
    first.errno ||= errno;
    if (--first.unanswered > 0) return;
    this.#sending.shift();
    if (first.errno === 0) first.settle();
    else first.settle(new EnxameError('unavailable', `${first.path}: ${getSystemErrorName(-first.errno)}`));
  }
}

function framed(path: Buffer, message: Buffer): Buffer[] {
  const head = Buffer.alloc(8);
  head.writeUInt32LE(path.length, 0);
  head.writeUInt32LE(message.length, 4);
  return [head, path, message];
}
