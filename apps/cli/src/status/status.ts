/** `enxame status` and `enxame check`. Both exit 1 if they find a problem. */
import { machineNode } from '#libs/configuration';
import { printJson } from '../print-json.js';
import { UserError } from '../user-error.js';
import type { Facts } from './facts.js';
import { findingsOf, type Finding } from './findings.js';
import { readFacts } from './read-facts.js';
import { checkLines, checkResult, screenOf } from './screen.js';

export async function status({ json }: { json: boolean }): Promise<void> {
  const facts = await readFacts(chosenSocket(process.env.DOCKER_HOST));
  const login = sshLogin(process.env);
  const findings = findingsOf(facts, login);
  const problems = asJson(findings, 'wrong');
  const ok = problems.length === 0;
  if (json) printJson({ ok, problems, suggestions: asJson(findings, 'advice'), ...inventoryOf(facts) });
  else process.stdout.write(screenOf(facts, findings, login));
  if (!ok) process.exitCode = 1;
}

export async function check({ json }: { json: boolean }): Promise<void> {
  const facts = await readFacts(chosenSocket(process.env.DOCKER_HOST), true);
  const login = sshLogin(process.env);
  if (facts.kind !== 'cluster') {
    if (!json) process.stdout.write(screenOf(facts, findingsOf(facts, login), login));
    throw new UserError('cannot test connectivity from here: run "enxame check" on a manager');
  }
  const result = checkResult(facts, login);
  const { tested, silent, findings } = result;
  const ok = findings.length + silent.length === 0;
  if (json) printJson({ ok, problems: asJson(findings, 'wrong'), pathsTested: tested, silentNodes: silent });
  else console.log(checkLines(result).join('\n'));
  if (!ok) process.exitCode = 1;
}

/** The user that suggested ssh commands log in as: whoever runs this command, before sudo. */
export function sshLogin(env: NodeJS.ProcessEnv): string {
  return env.SUDO_USER || env.USER || 'root';
}

function asJson(findings: readonly Finding[], wanted: Finding['kind']): object[] {
  return findings
    .filter(({ kind }) => kind === wanted)
    .map(({ what, details = [], commands }) => ({ message: what, details, commands }));
}

/** Lists fields one by one: scripts depend on them, while the facts may change. */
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

/** Socket of the node: as for the docker command, `DOCKER_HOST` names another one than this machine's. */
export function chosenSocket(dockerHost: string | undefined): string {
  if (!dockerHost) return machineNode().config.apiSocket;
  if (dockerHost.startsWith('unix://')) return dockerHost.slice('unix://'.length);
  const remote = /^ssh:\/\/([^/:]+)/.exec(dockerHost)?.[1];
  const there = remote === undefined ? 'on one of its nodes' : `there: ssh ${remote} enxame status`;
  throw new UserError(`DOCKER_HOST is ${dockerHost}: "enxame status" asks a unix socket. Run it ${there}`);
}
