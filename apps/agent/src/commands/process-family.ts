/** Finds and ends everything that a command has started. Every exec leads a session, which its children keep after their parent has exited. */
import { readFileSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';

interface Process {
  pid: number;
  parent: number;
  session: number;
  /** Distinguishes a process from a later one with the same ID. */
  startedAt: string;
  isZombie: boolean;
}

const pollMs = 1_000;
/** SIGKILL is sent in several rounds, because a process may fork between the listing and the signal. */
const killRoundsMax = 10;

export class ProcessFamily {
  readonly #leaderPid: number;
  readonly #leader: Promise<Process | undefined>;
  /** Start times by process ID. */
  #members = new Map<number, string>();
  #sessions: Set<number>;

  /** Call it as soon as the command has started. */
  constructor(pid: number) {
    this.#leaderPid = pid;
    this.#leader = readProcess(pid);
    this.#sessions = new Set([pid]);
  }

  /** Sends SIGHUP, as a closed terminal does, then SIGKILL to the processes that remain after `graceMs`. */
  async end(graceMs: number): Promise<void> {
    const [leader, now] = [await this.#leader, await readProcess(this.#leaderPid)];
    // If another process has the leader's PID, nothing is left: the kernel reuses it only after the session has ended.
    if (now !== undefined && now.startedAt !== leader?.startedAt) return;
    if (leader) this.#members.set(leader.pid, leader.startedAt);
    let left = await this.#signal('SIGHUP');
    for (const endMs = performance.now() + graceMs; left > 0 && performance.now() < endMs; ) {
      await sleep(Math.min(pollMs, graceMs));
      left = (await this.#list()).length;
    }
    for (let round = 0; left > 0 && round < killRoundsMax; round++) left = await this.#signal('SIGKILL');
  }

  async #signal(signal: NodeJS.Signals): Promise<number> {
    const members = await this.#list();
    for (const { pid } of members) {
      try {
        process.kill(pid, signal);
      } catch {
        // It has just exited.
      }
    }
    return members.length;
  }

  /**
   * Lists the live members, oldest first. A script is thus signalled before its child, and cannot run its next step.
   */
  async #list(): Promise<Process[]> {
    const others = new Set(await listProcesses());
    const found = new Map<number, Process>();
    for (let size = -1; found.size > size; ) {
      size = found.size;
      for (const each of others) {
        const { pid, parent, session, startedAt } = each;
        if (this.#members.get(pid) !== startedAt && !found.has(parent) && !this.#sessions.has(session))
          continue;
        others.delete(each);
        found.set(pid, each);
        if (session === pid) this.#sessions.add(session);
      }
    }
    const members = [...found.values()].sort((a, b) => Number(a.startedAt) - Number(b.startedAt));
    this.#members = new Map(members.map(({ pid, startedAt }) => [pid, startedAt]));
    this.#sessions = new Set(members.map(({ session }) => session).filter((id) => this.#sessions.has(id)));
    return members.filter(({ isZombie }) => !isZombie);
  }
}

/** Undefined if the process is gone. */
export function startTimeOf(pid: number): string | undefined {
  try {
    return parseStat(pid, readFileSync(`/proc/${pid}/stat`, 'latin1')).startedAt;
  } catch {
    return undefined;
  }
}

async function listProcesses(): Promise<Process[]> {
  const pids = (await readdir('/proc')).filter((name) => /^\d+$/.test(name)).map(Number);
  const found: (Process | undefined)[] = [];
  while (pids.length > 0) found.push(...(await Promise.all(pids.splice(0, 64).map(readProcess))));
  return found.filter((each) => each !== undefined);
}

async function readProcess(pid: number): Promise<Process | undefined> {
  const text = await readFile(`/proc/${pid}/stat`, 'latin1').catch(() => '');
  return text === '' ? undefined : parseStat(pid, text);
}

/** See proc_pid_stat(5). The program's name may contain spaces and parentheses. */
function parseStat(pid: number, text: string): Process {
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  const [state, parent, , session] = fields;
  // A main thread that has exited shows as a zombie while the other threads run.
  const isZombie = state === 'Z' && fields[17] === '1';
  return { pid, parent: Number(parent), session: Number(session), startedAt: fields[19] ?? '', isZombie };
}
