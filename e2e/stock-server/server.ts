/**
 * A Debian server as a provider delivers it, under software emulation: the distribution's kernel, systemd with cgroup v2,
 * udev, AppArmor, its sysctl defaults, sshd, and no Docker. It shares a network with one client, in a namespace that leads
 * nowhere else. Changes to its disk survive a reboot and are discarded by `stop`.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { eventually, run, type CommandResult } from '../harness/cluster.js';
import type { NetworkSegment } from '../machines/network-segment.js';

/** These match the configuration in deploy/setup/stock-server-disk.mjs. */
export const serverAddress = '10.77.1.11';
export const clientAddress = '10.77.1.1';

const diskProgram = fileURLToPath(new URL('../../../deploy/setup/stock-server-disk.mjs', import.meta.url));
const timeoutMs = 900_000;

function output(what: string, { code, stdout, stderr }: CommandResult): string {
  if (code !== 0) throw new Error(`${what} exited with ${code}:\n${stdout}${stderr}`);
  return stdout.trim();
}

interface StartOptions {
  bootOptions?: string[];
  /** An image file, which becomes /dev/vdb. */
  secondDisk?: string;
  /** Adds eth1, for `plugIn`. */
  hasSecondCard?: boolean;
}

export class StockServer {
  readonly #folder = mkdtempSync(join(tmpdir(), 'enxame-stock-'));
  #disk = '';
  #emulator: ChildProcess | undefined;

  /** Makes the disk if it is not cached, which takes a minute. Resolves when sshd answers. */
  async start(
    kind: string,
    { bootOptions = [], secondDisk, hasSecondCard }: StartOptions = {},
  ): Promise<void> {
    this.#disk = output('making the disk', await run(process.execPath, [diskProgram, kind], { timeoutMs }));
    const flags = {
      machine: 'q35',
      accel: 'tcg,thread=single',
      // With `max`, programs choose vector instructions that are slower to emulate than plain ones.
      cpu: 'Nehalem',
      // With two processors the emulator can crash a kernel that patches its own code, as it does while it boots.
      smp: '1',
      m: '2048',
      display: 'none',
      kernel: join(this.#disk, 'kernel'),
      initrd: join(this.#disk, 'initrd'),
      // The emulator translates code again for every address that it is loaded at, hence `norandmaps`.
      append: [
        'root=/dev/vda console=ttyS0 quiet net.ifnames=0 mitigations=off norandmaps init_on_alloc=0 nowatchdog no_timer_check',
        ...bootOptions,
      ].join(' '),
      drive: `file=${join(this.#disk, 'disk')},format=raw,if=virtio,snapshot=on`,
      netdev: 'tap,id=lan,ifname=lan,script=no,downscript=no',
      serial: `file:${join(this.#folder, 'console')}`,
      monitor: `unix:${join(this.#folder, 'monitor')},server,nowait`,
    };
    const qemu = [
      'qemu-system-x86_64',
      '-nodefaults',
      '-no-user-config',
      ...Object.entries(flags).flatMap(([name, value]) => [`-${name}`, value]),
      ...(secondDisk === undefined ? [] : ['-drive', `file=${secondDisk},format=raw,if=virtio`]),
      '-device',
      'virtio-rng-pci',
      '-device',
      'virtio-net-pci,netdev=lan,romfile=',
      ...(hasSecondCard
        ? [
            '-netdev',
            'tap,id=second,ifname=second,script=no,downscript=no',
            '-device',
            'virtio-net-pci,netdev=second,romfile=',
          ]
        : []),
    ];
    const network = `ip link set lo up; ip tuntap add lan mode tap; ip addr add ${clientAddress}/24 dev lan; ip link set lan up`;
    // With less than a whole processor, the server's own timeouts expire. Linux may share processors by session ("autogroup").
    const priority = '{ echo -15 > /proc/self/autogroup; renice -n -15 $$; } > /dev/null 2>&1 || true';
    // The emulator dies with this process, and the namespace with the emulator.
    const wrappers = [
      '--pdeathsig',
      'KILL',
      'unshare',
      '--net',
      'sh',
      '-ec',
      `${network}; ${priority}; echo; exec "$@"`,
      'sh',
    ];
    const emulator = spawn('setpriv', [...wrappers, ...qemu], {
      detached: true,
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    this.#emulator = emulator;
    // The client may enter the namespace once it exists.
    await once(emulator.stdout, 'readable');
    await this.#awaitBoot('');
  }

  async reboot(): Promise<void> {
    const bootId = await this.sh('cat /proc/sys/kernel/random/boot_id');
    await this.trySh('systemctl reboot');
    await this.#awaitBoot(bootId);
  }

  /** Connects the second card to the test machines' switch. Its address survives a reboot. */
  async plugIn({ gateway }: NetworkSegment, address: string): Promise<void> {
    const cable = `ip link set second netns ${gateway}; ip -n ${gateway} link set second master switch up`;
    output('ip', await this.fromClient('sh', '-ec', cable));
    await this.sh(`printf '[Match]\\nName=eth1\\n[Network]\\nAddress=${address}/24\\n' > /etc/systemd/network/20-eth1.network
      networkctl reload; until ip -4 address show eth1 | grep -q ${address}; do sleep 1; done`);
  }

  /** The server stops at once, and loses whatever it has not written to its disk. */
  async cutPower(): Promise<void> {
    await this.#tellEmulator('stop', 'system_reset');
    await this.#disconnect();
  }

  async powerOn(): Promise<void> {
    await this.#tellEmulator('cont');
    await this.#awaitBoot('');
  }

  /** The emulator's monitor prompts once at the start, and once after each command. */
  async #tellEmulator(...commands: string[]): Promise<void> {
    const monitor = connect(join(this.#folder, 'monitor')).setEncoding('utf8');
    monitor.write(`${commands.join('\n')}\n`);
    let said = '';
    for await (const text of monitor as AsyncIterable<string>)
      if ((said += text).split('(qemu) ').length > commands.length + 1) return;
    throw new Error(`the emulator has exited: ${said}`);
  }

  async #disconnect(): Promise<void> {
    await this.fromClient('ssh', ...this.#sshOptions, '-O', 'exit', `root@${serverAddress}`);
  }

  async #awaitBoot(previousBootId: string): Promise<void> {
    const deadline = performance.now() + timeoutMs;
    while (
      this.#isRunning &&
      !/Kernel panic|in emergency mode/.test(this.#console) &&
      performance.now() < deadline
    ) {
      const { code, stdout } = await this.trySh('cat /proc/sys/kernel/random/boot_id', 60_000);
      if (code === 0 && stdout.trim() !== previousBootId) return;
      await delay(1000);
    }
    throw new Error(`the server did not boot; its console ends with:\n${this.#console.slice(-4000)}`);
  }

  get #console(): string {
    const file = join(this.#folder, 'console');
    return existsSync(file) ? readFileSync(file, 'utf8') : '';
  }

  get #isRunning(): boolean {
    return this.#emulator?.exitCode === null && this.#emulator.signalCode === null;
  }

  async stop(): Promise<void> {
    if (this.#emulator !== undefined && this.#isRunning) {
      await this.#disconnect();
      this.#emulator.kill('SIGKILL');
      await once(this.#emulator, 'exit');
    }
    rmSync(this.#folder, { recursive: true, force: true });
  }

  /** All commands share one connection, because a login takes seconds under emulation. */
  get #sshOptions(): string[] {
    return [
      '-F',
      '/dev/null',
      '-i',
      join(this.#disk, 'key'),
      ...[
        'BatchMode=yes',
        'IdentitiesOnly=yes',
        'StrictHostKeyChecking=no',
        'UserKnownHostsFile=/dev/null',
        'LogLevel=ERROR',
        'ConnectTimeout=30',
        'ControlMaster=auto',
        `ControlPath=${join(this.#folder, 'ssh-%r')}`,
        'ControlPersist=120',
      ].flatMap((option) => ['-o', option]),
    ];
  }

  /** For nsenter: runs a command on the client. */
  clientArguments(...command: string[]): string[] {
    return [`--net=/proc/${this.#emulator?.pid}/ns/net`, ...command];
  }

  fromClient(...command: string[]): Promise<CommandResult> {
    return run('nsenter', this.clientArguments(...command), { timeoutMs });
  }

  /** Copies files into /root. */
  async upload(...files: string[]): Promise<void> {
    output(
      'scp',
      await this.fromClient('scp', '-q', ...this.#sshOptions, ...files, `root@${serverAddress}:`),
    );
  }

  /** Copies the files of a directory that match these shell patterns into a directory of the server. */
  async unpack(directory: string, patterns: readonly string[], target: string): Promise<void> {
    const script = `cd "$0" && tar -c ${patterns.join(' ')} | ssh "$@" tar -x --no-overwrite-dir -C ${target}`;
    output(
      'tar',
      await this.fromClient('sh', '-c', script, directory, ...this.#sshOptions, `root@${serverAddress}`),
    );
  }

  /** Runs this `enxame.js` on the client, with a home of its own and an ssh that has the server's key. */
  async enxameOnClient(program: string, ...args: string[]): Promise<string> {
    const home = this.#folder;
    writeFileSync(join(home, 'ssh'), `#!/bin/sh\nexec /usr/bin/ssh ${this.#sshOptions.join(' ')} "$@"\n`, {
      mode: 0o755,
    });
    const environment = ['env', '-i', `HOME=${home}`, `PATH=${home}:${process.env['PATH']}`];
    return output('enxame', await this.fromClient(...environment, process.execPath, program, ...args));
  }

  trySh(script: string, limitMs = timeoutMs): Promise<CommandResult> {
    const ssh = this.clientArguments('ssh', ...this.#sshOptions, `root@${serverAddress}`, script);
    return run('nsenter', ssh, { timeoutMs: limitMs });
  }

  /** Runs a script as root, up to its first failing command. Resolves with its trimmed output. */
  async sh(script: string): Promise<string> {
    return output(script, await this.trySh(`set -e\n${script}`));
  }

  /** Waits until a page, requested by the client, has this text. */
  async awaitPage(url: string, text: string, ...curlOptions: string[]): Promise<void> {
    await eventually(`"${text}" at ${url}`, timeoutMs, async () => {
      const { stdout, stderr } = await this.fromClient(
        'curl',
        '-sS',
        '--noproxy',
        '*',
        '-m',
        '10',
        ...curlOptions,
        url,
      );
      if (stdout.includes(text)) return true;
      await delay(2000);
      throw new Error(stdout + stderr);
    });
  }
}
