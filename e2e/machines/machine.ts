/**
 * A realistic machine that runs at native speed on the host's kernel, with systemd as PID 1, udevd, journald and ufw.
 * It has its own root file system, disk, network, cgroups and PID namespace. Tests can simulate a power cut.
 */
import { spawn } from 'node:child_process';
import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readFileSync,
  readlinkSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { eventually, run, type CommandResult } from '../harness/cluster.js';
import type { NetworkSegment } from './network-segment.js';

const repository = fileURLToPath(new URL('../../..', import.meta.url));
const bootScript = join(repository, 'e2e/machines/boot.sh');
/** A Debian root file system with the packages that machines need, unpacked by setup. */
const debianRoot = join(repository, 'build/tools/machine');
const bootTimeoutMs = 120_000;
const path = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

export interface MachineOptions {
  /** Host name. */
  name: string;
  address: string;
  segment: NetworkSegment;
  /** The directory that holds the root file system and the disk. */
  folder: string;
  /** Directories with installed software, which are overlaid on Debian's files. The topmost comes first. */
  layers?: readonly string[];
}

export class Machine {
  readonly name: string;
  readonly address: string;
  readonly #segment: NetworkSegment;
  readonly #folder: string;
  readonly #cgroup: string;

  readonly #options: MachineOptions;

  constructor(options: MachineOptions) {
    this.#options = options;

    this.name = options.name;
    this.address = options.address;
    this.#segment = options.segment;
    this.#folder = join(options.folder, options.name);
    this.#cgroup = `enxame-${this.network}`;
  }

  /** The network namespace. */
  get network(): string {
    return this.#segment.namespaceOf(this.name);
  }

  /** Writes a file into the root file system, whether or not the machine is running. */
  write(file: string, content: string | Buffer, mode = 0o644): void {
    const target = join(existsSync(this.rootPath) ? this.rootPath : join(this.#folder, 'upper'), file);
    mkdirSync(join(target, '..'), { recursive: true });
    rmSync(target, { force: true });
    writeFileSync(target, content, { mode });
  }

  /** The path of the root file system as seen from the host. It does not exist while the machine is off. */
  get rootPath(): string {
    return `/proc/${this.#init ?? 'none'}/root`;
  }

  /**
   * Resolves when systemd has finished starting up. If `hasAddress` is false, the machine boots without an IP address.
   */
  async boot({ hasAddress = true } = {}): Promise<void> {
    if (!existsSync(debianRoot)) {
      throw new Error(`no ${debianRoot}: run node deploy/setup/setup.mjs --for-tests`);
    }
    const isNew = !existsSync(this.#folder);
    for (const each of ['upper', 'work', 'root', 'disk/enxame', 'disk/docker'])
      mkdirSync(join(this.#folder, each), { recursive: true });
    if (isNew) this.#writeIdentity();
    this.#segment.addMachine(this.name);
    if (hasAddress) this.#segment.giveAddress(this.network, this.address);
    const console = openSync(join(this.#folder, 'console'), 'a');
    const namespaces = [
      '--mount',
      '--propagation',
      'private',
      '--pid',
      '--uts',
      '--ipc',
      '--fork',
      '--kill-child',
    ];
    const child = spawn(
      'nsenter',
      [`--net=/run/netns/${this.network}`, 'unshare', ...namespaces, bootScript, 'cgroups', this.#cgroup],
      {
        detached: true,
        stdio: ['ignore', console, console],
        env: {
          PATH: path,
          LAYERS: [...(this.#options.layers ?? []), debianRoot].join(':'),
          STATE: this.#folder,
        },
      },
    );
    child.unref();
    closeSync(console);
    const pid = await eventually(
      `systemd of ${this.name} (log: ${this.#folder}/console)`,
      bootTimeoutMs,
      async () => {
        const [init] = readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, 'utf8').split(' ');
        const isSystemd = init !== '' && readlinkSync(`/proc/${init}/exe`).endsWith('/systemd');
        return isSystemd && init;
      },
    );
    writeFileSync(join(this.#folder, 'init'), pid);
    // Retry, because `systemctl --wait` fails until systemd has created its socket.
    await this.until('systemctl is-system-running --wait | grep -E "running|degraded"', bootTimeoutMs);
  }

  #writeIdentity(): void {
    this.write('/etc/hostname', `${this.name}\n`);
    this.write('/etc/hosts', `127.0.0.1 localhost\n127.0.1.1 ${this.name}\n`);
    this.write('/etc/resolv.conf', '');
  }

  /** Reboots cleanly, so that the machine's services are stopped first. */
  async reboot(options?: { hasAddress?: boolean }): Promise<void> {
    await this.trySh('systemctl reboot');
    // The machine's last process may linger until the host has collected the exit status of commands that ran inside.
    await eventually(`shutdown of ${this.name}`, bootTimeoutMs, async () => this.#init === undefined);
    await this.pullPlug();
    await this.boot(options);
  }

  /** Simulates a power cut: all of the machine's processes die at once, and its kernel state is lost. */
  async pullPlug(): Promise<void> {
    const init = this.#init;
    if (init !== undefined) process.kill(init, 'SIGKILL');
    rmSync(join(this.#folder, 'init'), { force: true });
    await eventually(`end of ${this.name}`, 20_000, async () => {
      const removal = await run('unshare', ['--mount', bootScript, 'remove', this.#cgroup]);
      return removal.code === 0 || Promise.reject(new Error(removal.stderr));
    });
    this.#segment.removeMachine(this.name);
  }

  /** Removes the machine and its disk. */
  async scrap(): Promise<void> {
    await this.pullPlug();
    rmSync(this.#folder, { recursive: true, force: true });
  }

  trySh(script: string, timeoutMs = 120_000): Promise<CommandResult> {
    return run('nsenter', this.shellArguments('sh', '-c', script), { timeoutMs });
  }

  /** Runs a script as root on the machine, and returns its trimmed stdout. Throws if the script fails. */
  async sh(script: string, timeoutMs?: number): Promise<string> {
    const result = await this.trySh(script, timeoutMs);
    if (result.code !== 0)
      throw new Error(`${this.name}: ${script} ended with ${result.code}: ${result.stderr}${result.stdout}`);
    return result.stdout.trim();
  }

  /**
   * Retries the script until it succeeds, and returns its output. The loop runs inside the machine, with pauses,
   * because test hosts have few CPUs.
   */
  async until(script: string, timeoutMs: number): Promise<string> {
    const now = '$(cut -d. -f1 /proc/uptime)';
    const loop = `end=$((${now} + ${Math.ceil(timeoutMs / 1000)}))
      while ! said=$(exec 2>&1; ${script}); do
        [ ${now} -lt $end ] || { echo "$said"; exit 1; }
        sleep 0.2
      done
      echo "$said"`;
    return this.sh(loop, timeoutMs + 30_000);
  }

  /** Returns the nsenter arguments that run a command in the machine's namespaces and cgroups. */
  shellArguments(...command: string[]): string[] {
    const init = this.#init;
    if (init === undefined) throw new Error(`${this.name} is off`);
    const enter =
      'for each in /sys/fs/cgroup/*/cgroup.procs /sys/fs/cgroup/init.scope/cgroup.procs; do echo $$ >"$each"; done 2>/dev/null; exec "$@"';
    const namespaces = ['-t', String(init), '-m', '-u', '-i', '-n', '-p', '-C', '-r', '-w'];
    const environment = [`PATH=${path}`, 'HOME=/root', 'LANG=C.UTF-8', `TERM=${process.env.TERM ?? 'dumb'}`];
    return [...namespaces, 'env', '-i', ...environment, 'sh', '-c', enter, 'sh', ...command];
  }

  /** The host PID of the machine's init process. Undefined while the machine is off. */
  get #init(): number | undefined {
    const file = join(this.#folder, 'init');
    if (!existsSync(file)) return undefined;
    const pid = Number(readFileSync(file, 'utf8'));
    // The PID of a stopped machine may have been reused by another process.
    const cgroups = `/proc/${pid}/cgroup`;
    const names = existsSync(cgroups) ? readFileSync(cgroups, 'utf8').split(/[/\n]/) : [];
    return names.includes(this.#cgroup) ? pid : undefined;
  }
}
