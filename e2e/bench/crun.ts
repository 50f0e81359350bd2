/**
 * Measures crun for comparison, on a bundle with the same root file system: create, start and delete, without network
 * setup.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../../../build/tools/crun', import.meta.url));

/** Returns the milliseconds that `crun create` and `crun start` take for a sleeping container, one sample per run. */
export function measureCrun(rootfs: string, runs: number): number[] {
  const folder = mkdtempSync(join(tmpdir(), 'enxame-bench-crun-'));
  try {
    const program = join(root, 'usr/bin/crun');
    const env = { ...process.env, LD_LIBRARY_PATH: join(root, 'usr/lib/x86_64-linux-gnu') };
    execFileSync(program, ['spec'], { cwd: folder, env });
    const config = JSON.parse(readFileSync(join(folder, 'config.json'), 'utf8'));
    config.root = { path: rootfs, readonly: true };
    config.process.terminal = false;
    config.process.args = ['/bin/busybox', 'sleep', '1000'];
    writeFileSync(join(folder, 'config.json'), JSON.stringify(config));
    // crun refuses a machine that has both cgroup v1 controllers and an empty cgroup2 mount, so it runs in a mount
    // namespace without the cgroup2 mount.
    const script = `umount /sys/fs/cgroup/unified 2>/dev/null
for i in $(seq ${runs + 3}); do
  a=$(date +%s%N)
  "$CRUN" --root "$STATE" create --bundle "$BUNDLE" bench-$i >/dev/null </dev/null 2>&1 && "$CRUN" --root "$STATE" start bench-$i || exit 1
  b=$(date +%s%N)
  "$CRUN" --root "$STATE" delete --force bench-$i
  echo $((b - a))
done`;
    const output = execFileSync('unshare', ['--mount', 'bash', '-c', script], {
      encoding: 'utf8',
      env: { ...env, CRUN: program, STATE: join(folder, 'state'), BUNDLE: folder },
    });
    return output
      .trim()
      .split('\n')
      .slice(3)
      .map((line) => Number(line) / 1e6);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
