/**
 * Boots a Linux kernel under QEMU's software emulation, and passes each line that the guest writes to its second serial
 * port to `onLine`. Kernel messages go to a log file.
 */
import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';

export interface MachineOptions {
  kernel: string;
  initramfs: string;
  memoryMegabytes: number;
  kernelOptions?: string;
  consoleFile: string;
  timeoutMs: number;
  onLine: (line: string) => void;
}

/** Resolves when the guest has powered off. Rejects if QEMU fails or times out. */
export function bootMachine(options: MachineOptions): Promise<void> {
  const flags: readonly (readonly [string, string?])[] = [
    ['machine', 'q35'],
    ['accel', 'tcg,thread=multi'],
    // With `max`, programs choose vector instructions that are slower to emulate than plain ones.
    ['cpu', 'Nehalem'],
    ['smp', '2'],
    ['m', String(options.memoryMegabytes)],
    ['nodefaults'],
    ['no-user-config'],
    ['no-reboot'],
    ['display', 'none'],
    ['kernel', options.kernel],
    ['initrd', options.initramfs],
    // The emulator translates code again for every address that it is loaded at, hence `norandmaps`.
    // On a busy host, the kernel would take its slow timer for a broken one and panic, hence `no_timer_check`.
    [
      'append',
      `console=ttyS0 panic=-1 quiet mitigations=off tsc=unstable norandmaps init_on_alloc=0 no_timer_check ${options.kernelOptions ?? ''}`,
    ],
    ['serial', `file:${options.consoleFile}`],
    ['serial', 'stdio'],
  ];
  const qemu = spawn(
    'qemu-system-x86_64',
    flags.flatMap(([name, value]) => (value === undefined ? [`-${name}`] : [`-${name}`, value])),
    { stdio: ['ignore', 'pipe', 'pipe'] },
  );
  let complaint = '';
  qemu.stderr.on('data', (chunk: Buffer) => (complaint += chunk.toString()));
  createInterface({ input: qemu.stdout }).on('line', options.onLine);
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => {
      complaint = `the machine was still running after ${options.timeoutMs} ms`;
      qemu.kill('SIGKILL');
    }, options.timeoutMs);
    qemu.once('error', reject);
    qemu.once('close', (code) => {
      clearTimeout(timer);
      if (code === 0) resolve();
      else
        reject(new Error(`qemu ended with ${code}: ${complaint}; its console is in ${options.consoleFile}`));
    });
  });
}
