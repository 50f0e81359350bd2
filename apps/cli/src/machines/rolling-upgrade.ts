/** Checks that the installed versions and the target can run side by side, which an upgrade node by node needs. */
import { nodeRefusal, previousRelease, supportedFeatures } from '#libs/model';
import { readFileOf } from '../user-error.js';
import { packageFolder, type MachineFacts } from './machine-facts.js';
import { machineAt } from './machine.js';
import { packageVersion } from './package-file.js';
import { refusal } from './run-steps.js';
import { hasTarget, installationOf, isOlder, releaseOf, type Target } from './upgrade-plan.js';

const agentProgram = '/usr/lib/enxame/dist/programs/agent.js';
/** Scripts that print an agent's program: the installed one, that of the package on stdin, or that of a kept package. */
const installedAgent = `cat ${agentProgram} || cat "$(dirname "$(readlink -f "$(command -v enxame)")")/../programs/agent.js"`;
const agentIn = (file: string): string => `dpkg-deb --fsys-tarfile ${file} | tar -xO .${agentProgram}`;
const [sentAgent, keptAgent] = [agentIn('-'), agentIn(`${packageFolder}/enxame_${previousRelease}_*.deb`)];

type Inspected = Pick<MachineFacts, 'host' | 'name'>;

/** Changes nothing. Throws an error that says how to upgrade instead. */
export async function requireRollingUpgrade(
  machines: readonly MachineFacts[],
  target: Target,
  reach = machineAt,
): Promise<void> {
  /**
   * Detects a build that has the previous release's version but lacks some of its features. It searches the program for
   * the features' names, because no API lists those of a worker or a package. A program that cannot be read is judged
   * by its version alone.
   */
  async function isEarlyBuild({ host, name }: Inspected, agent: string, input?: Buffer): Promise<boolean> {
    const script = `{ ${agent}; } 2> /dev/null | grep -oF "$1" | sort -u`;
    const found = await reach(host).run(script, [supportedFeatures.join('\n')], input);
    return found !== '' && nodeRefusal({ hostname: name, features: found.split('\n') }) !== undefined;
  }

  const tooOld = new Set<string>();
  if (isOlder(target.version, previousRelease)) tooOld.add(`the version to install is ${target.version}`);
  for (const machine of machines) {
    const { name, version } = machine;
    if (version !== undefined && isOlder(version, previousRelease)) tooOld.add(`${name} has ${version}`);
    if (releaseOf(version) === previousRelease && (await isEarlyBuild(machine, installedAgent)))
      tooOld.add(`${name} has ${version}, a build from before that release`);
    if (target.version !== previousRelease || hasTarget(machine, target)) continue;
    const step = installationOf(machine, target);
    if (typeof step === 'string') continue;
    const sent = step.file === undefined ? undefined : readFileOf(step.file);
    if (await isEarlyBuild(machine, sent ? sentAgent : keptAgent, sent))
      tooOld.add(`${step.file ?? `the package on ${name}`} is a build from before that release`);
  }
  if (tooOld.size > 0) throw refusal(stopAllLines([...tooOld], target.version));

  const behind = machines.find(({ version }) => version !== undefined && isOlder(version, packageVersion));
  if (behind !== undefined && isOlder(packageVersion, target.version))
    throw refusal([
      `${behind.name} has Enxame ${behind.version}, and an upgrade cannot skip a release. First run: enxame upgrade --to ${packageVersion}`,
    ]);
}

/** The advice disables the service, because installing the package would start a service that is only stopped. */
function stopAllLines(reasons: readonly string[], version: string): string[] {
  return [
    `Nodes can be upgraded one at a time only between the release of Enxame ${previousRelease} and ${packageVersion}, but:`,
    ...reasons.map((reason) => `  ${reason}`),
    'Make a backup, then stop Enxame on all nodes, install the package and start them again. Containers keep running meanwhile.',
    '  1. On every node, managers first:  systemctl disable --now enxame',
    `  2. On every node:                  apt install ./enxame_${version}_ARCH.deb`,
    '  3. On every node, workers first:   systemctl enable --now enxame',
    'Before you begin, set the label enxame.failover=manual on services with automatic failover.',
  ];
}
