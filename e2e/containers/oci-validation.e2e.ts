/**
 * Runs the OCI's validation programs against enxame-runtime. Each creates containers through the runtime's command
 * line, and reports in the Test Anything Protocol. `ENXAME_VALIDATE=crun,runc` also runs them on those runtimes for
 * comparison. That is off by default, because it takes three times as long.
 */
import { expect } from 'chai';
import { execFile, spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { removeCgroup } from '../harness/cgroups.js';

const root = fileURLToPath(new URL('../../..', import.meta.url));
const tools = join(root, 'build/tools');
const validation = join(tools, 'oci-validation');
const programs = existsSync(join(validation, 'programs')) ? readdirSync(join(validation, 'programs')) : [];

const own = 'enxame-runtime';
const commands: Readonly<Record<string, string>> = {
  [own]: join(root, 'libs/runtime/native/build/enxame-runtime'),
  // On a machine with both cgroup v1 controllers and a cgroup2 mount, crun needs the cgroup2 mount hidden.
  crun: `unshare --mount sh -c 'umount /sys/fs/cgroup/unified 2>/dev/null; exec "$0" "$@"' ${tools}/bin/crun`,
  runc: `${tools}/bin/runc`,
};

const runtimes = [own, ...(process.env.ENXAME_VALIDATE?.split(',') ?? [])];

const atOnce = 6;
/** The programs wait a fixed time for their containers, which a busy machine may exceed. */
const triesMax = 3;
const programMsMax = 300_000;

const noLeafWeight = 'asks for weights of a scheduler that Linux has not had since version 5';
const noKernelMemory = 'asks for a limit of kernel memory, which newer kernels take and do not keep';
const noHugePages = 'limits of huge pages are kept on cgroup v2, and refused on v1';
const noPacketClasses = 'net_cls and net_prio of cgroup v1 are refused';
/** The programs that enxame-runtime fails, with the reasons. All others must pass. */
const known: Readonly<Record<string, string>> = {
  hooks: 'compares with words that its own hooks do not print: no runtime passes',
  linux_cgroups_blkio: noLeafWeight,
  linux_cgroups_hugetlb: noHugePages,
  linux_cgroups_memory: noKernelMemory,
  linux_cgroups_network: noPacketClasses,
  linux_cgroups_relative_blkio: noLeafWeight,
  linux_cgroups_relative_hugetlb: noHugePages,
  linux_cgroups_relative_memory: noKernelMemory,
  linux_cgroups_relative_network: noPacketClasses,
  linux_mount_label: 'labels of SELinux are refused',
  linux_ns_itype: "a container without a mount namespace, whose mounts would be the node's, is refused",
  linux_process_apparmor_profile: 'wants a kernel with AppArmor, and a profile that nobody has loaded',
  misc_props: 'starts a program that it has not put into the bundle: no runtime passes',
  mounts:
    'reads the order from a list that newer kernels sort by age; binds that share with the node are older',
  pidfile: 'kills a program that may have ended by itself',
  poststart_fail: 'since 1.2 a poststart hook that fails stops the container; the program wants a warning',
  prestart: 'since 1.0.2 these hooks belong to create; the program wants them in start',
  process_capabilities: 'wants every capability of Linux, which a machine may not have to give',
  process_capabilities_fail: 'since 1.1 an unknown capability is passed over; the program wants an error',
  process_rlimits: 'is written in Go, which raises the limit that it looks at',
  start: 'wants a container without a program to start without an error: no runtime passes',
};

interface Verdict {
  passed: boolean;
  /** The program's error output. */
  words: string;
}

/** A program that reports no results puts its error in a diagnostic note. */
function judge(code: number, output: string): Verdict {
  const bad = output.split('\n').filter((line) => /^\s*not ok\b/.test(line));
  const complaint = /^1\.\.0$/m.test(output) ? /"error": "(.+)"/.exec(output)?.[1] : undefined;
  const passed = code === 0 && bad.length === 0 && complaint === undefined;
  return { passed, words: passed ? '' : [...bad, complaint ?? output.slice(-400)].join('\n') };
}

/** Some programs leave containers behind, which would interfere with the next program. */
function removeLeft(runtime: string, env: NodeJS.ProcessEnv): void {
  const ids = spawnSync(runtime, ['list', '--quiet'], { env, encoding: 'utf8' }).stdout.split('\n');
  for (const id of ids.filter((line) => line !== '')) spawnSync(runtime, ['delete', '--force', id], { env });
}

describe('the OCI validation programs', function () {
  this.timeout(600_000);
  let folder: string;
  const verdicts = new Map<string, Map<string, Verdict>>();

  before(async function () {
    if (programs.length === 0) {
      console.log('      skipped: they are not in build/tools/oci-validation');
      this.skip();
    }
    folder = mkdtempSync('/dev/shm/enxame-validation-');
    const cases = runtimes.flatMap((runtime) => {
      verdicts.set(runtime, new Map());
      // The programs accept a runtime only as a single command, without arguments.
      const script = `#!/bin/sh\nexec ${commands[runtime]} --root "$STATE" "$@"\n`;
      writeFileSync(join(folder, runtime), script, { mode: 0o755 });
      return programs.map((program) => ({ runtime, program }));
    });
    // The cgroup programs all use the same cgroup, so they run one at a time.
    const inTurn = cases.filter(({ program }) => /cgroups|^delete/.test(program));
    const others = cases.filter((one) => !inTurn.includes(one));
    const lane = async (queue: typeof cases): Promise<void> => {
      for (let next = queue.shift(); next; next = queue.shift())
        verdicts.get(next.runtime)?.set(next.program, await verdictOf(next));
    };
    await Promise.all([lane(inTurn), ...Array.from({ length: atOnce }, () => lane(others))]);
  });

  after(() => {
    if (folder === undefined) return;
    rmSync(folder, { recursive: true, force: true });
    for (const left of ['testdir/cgrouptest', 'testdir', 'cgrouptest']) removeCgroup(left);
  });

  async function verdictOf({ runtime, program }: { runtime: string; program: string }): Promise<Verdict> {
    const state = join(folder, `${runtime}-${program}`);
    const env = { ...process.env, RUNTIME: join(folder, runtime), STATE: state, TMPDIR: folder };
    // Use a new mount namespace, because a container without one would change the mounts of the runtime's caller.
    const line = ['--mount', join(validation, 'programs', program)];
    const attempt = (): Promise<Verdict> =>
      new Promise((resolve) => {
        execFile(
          'unshare',
          line,
          { cwd: validation, env, timeout: programMsMax, encoding: 'utf8' },
          (error, stdout, stderr) => {
            removeLeft(join(folder, runtime), env);
            resolve(judge(error === null ? 0 : Number(error.code ?? -1), stdout + stderr));
          },
        );
      });
    let verdict = await attempt();
    for (let tries = 1; !verdict.passed && known[program] === undefined && tries < triesMax; tries++)
      verdict = await attempt();
    return verdict;
  }

  it('pass with enxame-runtime, except for the listed failures', () => {
    for (const [runtime, results] of verdicts) {
      const count = [...results.values()].filter(({ passed }) => passed).length;
      console.log(`      ${runtime}: ${count} of ${programs.length}`);
    }
    const failed = [...(verdicts.get(own) ?? [])].filter(([, { passed }]) => !passed);
    for (const [program] of failed) console.log(`        ${program}: ${known[program] ?? 'NOT KNOWN'}`);
    const unexpected = failed.filter(([program]) => known[program] === undefined);
    const complaints = unexpected.map(([program, { words }]) => `${program}: ${words}`);
    // Put the failures in the message. The run's summary keeps only its first line, in which chai would shorten the
    // list.
    expect(complaints, complaints.join('; ').replaceAll('\n', ' ')).to.deep.equal([]);
  });
});
