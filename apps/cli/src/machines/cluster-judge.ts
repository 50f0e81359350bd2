/** Checks that a change to one node has caused no new problems in the cluster. */
import { managerLoops, nodeHealth, type NodeHealth } from '#libs/model';
import { clusterIn, clusterPaths, findingsOf, type ClusterFacts, type Finding } from '#libs/status';
import { setTimeout as sleep } from 'node:timers/promises';
import { findingLines } from '../status/screen.js';
import { UserError } from '../user-error.js';
import { callNode, type Machine } from './machine.js';
import { waitForNode } from './wait-for-node.js';

const wholeWaitMs = 120_000;
const answerWaitMs = 30_000;
const managerTrialMs = 30_000;

/** A script that requests each API path and prints one line for it: the JSON response, or an empty line. */
const question = 'for path; do enxame engine GET "$path" 2> /dev/null | tr -d "\\n"; echo; done';

export class ClusterJudge {
  readonly #managers: readonly Machine[];
  readonly #changed = new Map<string, Machine>();
  #known = new Set<string>();

  constructor(managers: readonly Machine[]) {
    this.#managers = managers;
  }

  /** Records existing problems, which are ignored from now on. Returns their lines. */
  async begin(): Promise<string[]> {
    const facts = await waitForNode('a manager to respond', answerWaitMs, () => this.#look()).catch(
      (cause: Error) => {
        throw new UserError(`${cause.message}. See "enxame status".`, { cause });
      },
    );
    const found = wrongIn(facts);
    this.#known = new Set(found.map(keyOf));
    return found.flatMap(findingLines);
  }

  /**
   * Resolves once the machine's node runs its new version and can start containers, and the cluster has no new
   * problems.
   */
  async untilWhole(machine: Machine, name: string): Promise<void> {
    const build = await machine.run('enxame --version');
    const shown = build.replace('+', '.');
    await waitForNode('the cluster to be healthy', wholeWaitMs, async () => {
      // Wait for this manager's own API first. Another manager could report a healthy cluster before this one has tried
      // to open its HTTPS port.
      if (this.#managers.includes(machine)) await callNode(machine, 'GET', managerLoops);
      const facts = await this.#look();
      if (facts === undefined) throw new Error('no manager responds');
      const found = wrongIn(facts).filter((finding) => !this.#known.has(keyOf(finding)));
      if (found.length > 0) throw new Error(`\n${found.flatMap(findingLines).join('\n')}\n`);
      if (!facts.nodes.some((node) => node.name === name && node.version === shown && node.state === 'ready'))
        throw new Error(`${name} has not rejoined the cluster with version ${build}`);
      return true;
    });
    await requireContainersStart(machine);
    if (this.#managers.includes(machine)) this.#changed.set(name, machine);
    // Let the first upgraded manager run for a while, so that a version that crashes is not installed on a majority.
    if (this.#managers.includes(machine) && this.#changed.size === 1 && this.#managers.length > 1)
      await sleep(managerTrialMs);
    for (const [each, manager] of this.#changed) {
      const { managerCrashes } = await callNode<NodeHealth>(manager, 'GET', nodeHealth);
      if (managerCrashes)
        throw new Error(`the new manager on ${each} has crashed. See "journalctl -u enxame" there.`);
    }
  }

  /** Queries the managers in turn, because one of them may be restarting. */
  async #look(): Promise<ClusterFacts | undefined> {
    for (const manager of this.#managers) {
      const lines = (await manager.run(question, clusterPaths).catch(() => '')).split('\n');
      const answers = new Map<string, string>(clusterPaths.map((path, place) => [path, lines[place] ?? '']));
      const facts = await clusterIn(async <T>(path: string) => {
        const answer = answers.get(path) ?? '';
        return answer === '' ? undefined : (JSON.parse(answer) as T);
      });
      if (facts !== undefined) return facts;
    }
    return undefined;
  }
}

export async function requireContainersStart(machine: Machine): Promise<void> {
  const { startFault } = await callNode<NodeHealth>(machine, 'GET', `${nodeHealth}?start=1`);
  if (startFault !== undefined) throw new Error(`the node cannot start containers: ${startFault}`);
}

const wrongIn = (facts: ClusterFacts): Finding[] => findingsOf(facts).filter(({ kind }) => kind === 'wrong');

/** Identifies a finding by its suggested fix, which stays the same when the numbers in its message change. */
const keyOf = ({ what, commands }: Finding): string => (commands.length === 0 ? what : commands.join('\n'));
