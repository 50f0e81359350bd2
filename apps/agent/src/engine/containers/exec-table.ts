/** The execs that clients have created, which they start, inspect and resize by ID. */
import { EnxameError, type ContainerId } from '#libs/model';
import { StartFailure, type ContainerRuntime, type ExecConfig, type ExecSession } from '#libs/runtime';
import { randomBytes } from 'node:crypto';

export interface ExecEntry {
  id: string;
  containerId: ContainerId;
  config: ExecConfig;
  attachStdout: boolean;
  attachStderr: boolean;
  detachKeys: string;
  phase: 'created' | 'running' | 'exited';
  /** A request is about to start the exec, or has done so. */
  isClaimed?: true;
  session?: ExecSession;
  /** Callers waiting for the exec to start. */
  waiting: ((session: ExecSession | undefined) => void)[];
  /** PID, once the exec has run. */
  pid?: number;
  exitCode?: number;
}

const idBytes = 32;
const startMsMax = 10_000;
/** Exit code of an exec that was refused before anything ran. */
const unknownFailure = 126;
/** When the table is full, the oldest exited exec is removed first. */
const entriesMax = 2_000;

export class ExecTable {
  readonly #entries = new Map<string, ExecEntry>();

  has(id: string): boolean {
    return this.#entries.has(id);
  }

  /** Throws `not-found`. */
  get(id: string): ExecEntry {
    const entry = this.#entries.get(id);
    if (entry === undefined) throw new EnxameError('not-found', `No such exec instance: ${id}`);
    return entry;
  }

  ofContainer(id: ContainerId): string[] {
    return [...this.#entries.values()]
      .filter((entry) => entry.containerId === id && entry.phase !== 'exited')
      .map((entry) => entry.id);
  }

  add(entry: Omit<ExecEntry, 'id' | 'phase' | 'waiting'>): ExecEntry {
    this.#makeRoom();
    const id = randomBytes(idBytes).toString('hex');
    const added: ExecEntry = { ...entry, id, phase: 'created', waiting: [] };
    this.#entries.set(id, added);
    return added;
  }

  #makeRoom(): void {
    if (this.#entries.size < entriesMax) return;
    const idle = [...this.#entries.values()].filter(({ phase }) => phase !== 'running');
    const leaving = idle.find(({ phase }) => phase === 'exited') ?? idle[0];
    if (leaving === undefined) {
      throw new EnxameError(
        'resource-exhausted',
        `cannot create another exec command: this node has reached its limit of ${entriesMax} running exec commands`,
      );
    }
    this.#entries.delete(leaving.id);
  }

  /** Reserves the exec for one start. Returns Docker's message for every later attempt. */
  claim(entry: ExecEntry): string | undefined {
    if (entry.phase === 'exited') return `exec command ${entry.id} has already run`;
    if (entry.isClaimed) return `exec command ${entry.id} is already running`;
    entry.isClaimed = true;
    return undefined;
  }

  /** Starts a claimed exec. Its exit code is kept even if no client waits for it. */
  async start(
    entry: ExecEntry,
    runtime: Pick<ContainerRuntime, 'exec'>,
    options: { size?: { rows: number; columns: number } },
  ): Promise<ExecSession> {
    entry.phase = 'running';
    try {
      const session = await runtime.exec(entry.containerId, { ...entry.config, id: entry.id, ...options });
      entry.session = session;
      entry.pid = session.pid;
      for (const wake of entry.waiting.splice(0)) wake(session);
      void session.exited.then(({ exitCode }) => this.#end(entry, exitCode));
      return session;
    } catch (error) {
      this.#end(entry, error instanceof StartFailure ? error.exitCode : unknownFailure);
      throw error;
    }
  }

  /**
   * Waits for the exec to start, because clients may use its ID before it runs. Throws `conflict` if it has exited or
   * does not start in time.
   */
  async session(entry: ExecEntry): Promise<ExecSession> {
    if (entry.session !== undefined) return entry.session;
    if (entry.phase === 'exited') throw new EnxameError('conflict', `exec ${entry.id} is not running`);
    const session = await new Promise<ExecSession | undefined>((resolve) => {
      const timer = setTimeout(() => resolve(undefined), startMsMax);
      entry.waiting.push((started) => {
        clearTimeout(timer);
        resolve(started);
      });
    });
    if (session !== undefined) return session;
    throw new EnxameError('conflict', `timeout waiting for exec session ready: exec ${entry.id}`);
  }

  #end(entry: ExecEntry, exitCode: number): void {
    for (const wake of entry.waiting.splice(0)) wake(undefined);
    entry.phase = 'exited';
    entry.exitCode = exitCode;
    delete entry.session;
  }

  /** Called when the container exits. Execs that were never started must not run after a restart. */
  dropUnstarted(id: ContainerId): void {
    for (const entry of this.#entries.values()) {
      if (entry.containerId === id && entry.phase === 'created') this.#entries.delete(entry.id);
    }
  }

  /** Called when the container is removed. */
  forget(id: ContainerId): void {
    for (const entry of this.#entries.values()) {
      if (entry.containerId === id && entry.phase !== 'running') this.#entries.delete(entry.id);
    }
  }
}
