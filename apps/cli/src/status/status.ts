/** `enxame status` and `enxame check`. Both exit 1 if they find a problem. */
import { findingsOf, presentFindings, type Facts } from '#libs/status';
import { muteLine } from '../alerts/alerts.js';
import { currentEndpoint } from '../endpoint/endpoint.js';
import { selfTestLines, testCluster, testNode } from '../node/self-test.js';
import { printJson } from '../print-json.js';
import { UserError } from '../user-error.js';
import { checkLines, checkResult } from './path-check.js';
import { readFacts, readMutes, readVolumeBackups } from './read-facts.js';
import { screenOf } from './screen.js';

export async function status({ json }: { json: boolean }): Promise<void> {
  const endpoint = currentEndpoint();
  const facts = await readFacts(endpoint);
  const login = sshLogin(process.env, endpoint.host);
  const findings = findingsOf(facts, login);
  const problems = presentFindings(findings, 'wrong');
  const ok = problems.length === 0;
  const [volumeBackups, mutes] =
    facts.kind === 'cluster'
      ? await Promise.all([readVolumeBackups(endpoint), readMutes(endpoint)])
      : [[], []];
  if (json)
    printJson({
      ok,
      problems,
      suggestions: presentFindings(findings, 'advice'),
      ...inventoryOf(facts),
      ...(volumeBackups.length > 0 && { volumeBackups }),
      ...(mutes.length > 0 && { mutes }),
    });
  else process.stdout.write(screenOf(facts, findings, login, volumeBackups, mutes.map(muteLine)));
  if (!ok) process.exitCode = 1;
}

export async function check({ json }: { json: boolean }): Promise<void> {
  const endpoint = currentEndpoint();
  const facts = await readFacts(endpoint, true);
  const login = sshLogin(process.env, endpoint.host);
  if (facts.kind === 'none') {
    if (!json) process.stdout.write(screenOf(facts, findingsOf(facts, login), login));
    throw new UserError('cannot run the checks: no node is reachable');
  }
  const paths = facts.kind === 'cluster' ? checkResult(facts, login) : undefined;
  if (!json && paths !== undefined) console.log(`${checkLines(paths).join('\n')}\n`);
  const test =
    facts.kind === 'cluster' ? await testCluster(endpoint, login) : await testNode(endpoint, facts.name);
  // Include the node's own problems, so that a member that cannot reach its cluster does not look healthy.
  const membership =
    facts.kind === 'node' ? findingsOf(facts, login).filter(({ kind }) => kind === 'wrong') : [];
  const findings = [...membership, ...test.findings];
  const problems = presentFindings([...(paths?.findings ?? []), ...findings], 'wrong');
  const silentNodes = paths?.silent ?? [];
  const ok = problems.length + silentNodes.length === 0 && !paths?.isIncomplete;
  if (json) {
    const counts = {
      pathsTested: paths ? paths.paths.passed + paths.paths.failed : 0,
      paths: paths && { ...paths.paths, reasons: paths.notTested },
      nodesPassed: test.nodesPassed,
    };
    printJson({ ok, problems, suggestions: presentFindings(findings, 'advice'), ...counts, silentNodes });
  } else {
    console.log(selfTestLines({ ...test, findings }).join('\n'));
    if (facts.kind === 'node' && facts.state === 'active')
      console.log('Only this node was tested. Run "enxame check" on a manager to test the whole cluster.');
  }
  if (!ok) process.exitCode = 1;
}

/**
 * Returns the user for suggested ssh commands: the user in the Docker context, or else the user who ran this command
 * (or sudo).
 */
export function sshLogin(env: NodeJS.ProcessEnv, host = ''): string {
  return /^ssh:\/\/([^@/]+)@/.exec(host)?.[1] || env.SUDO_USER || env.USER || 'root';
}

/** Lists the fields explicitly, because scripts depend on this output while the `Facts` type may change. */
function inventoryOf(facts: Facts): { nodes: object[]; services: object[] } {
  if (facts.kind !== 'cluster') return { nodes: [], services: [] };
  return {
    nodes: facts.nodes.map(({ name, address, role, state, availability, version, health }) => ({
      name,
      address,
      role,
      state,
      availability,
      version,
      diskBytes: health?.disk.bytes ?? null,
      diskFreeBytes: health?.disk.freeBytes ?? null,
    })),
    services: facts.services.map(({ name, running, wanted, health }) => ({
      name,
      running,
      desired: wanted,
      completed: health?.completed ?? 0,
    })),
  };
}
