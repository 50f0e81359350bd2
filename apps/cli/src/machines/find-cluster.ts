/** Finds a manager of the cluster that a command is meant for. */
import { nodeSocket } from '#libs/configuration';
import { existsSync } from 'node:fs';
import { unreachable } from '../endpoint/call-endpoint.js';
import { readContext } from '../endpoint/docker-contexts.js';
import { currentEndpoint, endpointOfContext, type Endpoint } from '../endpoint/endpoint.js';
import { otherManagersOf } from '../endpoint/managers-of-context.js';
import { LoginError } from '../ssh.js';
import { UserError } from '../user-error.js';
import { sshUrlOf } from './docker-context.js';
import { isManager } from './growth-plan.js';
import { inspectMachine, type MachineFacts } from './machine-facts.js';
import { machineAt } from './machine.js';

/** The context that `enxame up` creates by default. */
export const defaultContext = 'enxame';

/**
 * Uses the context given with --name. Otherwise uses the current context if it points to another machine, and else the
 * default context of `enxame up`.
 */
export function clusterEndpoint(name: string | undefined): Endpoint | undefined {
  if (name === undefined) {
    const current = currentEndpoint();
    if (loginOf(current) !== undefined) return current;
  }
  const chosen = name ?? defaultContext;
  return readContext(chosen) === undefined ? undefined : endpointOfContext(chosen);
}

/**
 * Returns the ssh URL of the endpoint's machine, because packages are installed over ssh. For a tcp:// endpoint, only
 * the host name is used.
 */
export function loginOf({ host }: Endpoint): string | undefined {
  if (host.startsWith('ssh://')) return sshUrlOf(host);
  return host.startsWith('tcp://') && URL.canParse(host) ? `ssh://${new URL(host).hostname}` : undefined;
}

/**
 * Whether this machine runs a node. Checked before using sudo locally, so that users are never asked for their laptop's
 * password.
 */
export const hasLocalNode = (): boolean => existsSync(nodeSocket);

/**
 * Inspects the machine at the endpoint, or this machine if the endpoint is not remote. If its node does not respond, asks
 * the context's other managers. Returns undefined if the endpoint leads to no manager.
 */
export async function managerAt(endpoint: Endpoint | undefined): Promise<MachineFacts | undefined> {
  const login = endpoint === undefined ? undefined : loginOf(endpoint);
  if (login === undefined && !hasLocalNode()) return undefined;
  const first = await inspectOrError(login ?? 'localhost');
  if (!(first instanceof LoginError) && first.silentNode === undefined) {
    requireOnlyManagerUp([first]);
    return isManager(first) ? first : undefined;
  }
  for (const other of endpoint?.context === undefined ? [] : otherManagersOf(endpoint.context)) {
    const facts = await inspectOrError(sshUrlOf(other));
    if (!(facts instanceof LoginError) && isManager(facts)) return facts;
  }
  if (first instanceof LoginError) throw endpoint === undefined ? first : unreachable(endpoint, first);
  requireOnlyManagerUp([first]);
  throw new UserError(
    `the node on ${first.host} does not respond, and no other manager was found. ${remedyFor(first)}, or add a working manager to the command as USER@MANAGER`,
  );
}

const remedyFor = ({ host, version }: MachineFacts): string =>
  version === undefined
    ? `Install Enxame there again with "enxame up ${host}"`
    : 'Start it (see journalctl -u enxame)';

/** The cluster's only manager does not respond. A command must repair it before it can learn anything about the cluster. */
export class OnlyManagerDown extends UserError {
  readonly machine: MachineFacts;

  constructor(machine: MachineFacts) {
    super(`the cluster's only manager, on ${machine.host}, does not respond. ${remedyFor(machine)}`);
    this.machine = machine;
  }
}

/** Throws if one of the machines is its cluster's only manager and does not respond. A locked one only needs its key. */
export function requireOnlyManagerUp(machines: readonly MachineFacts[]): void {
  if (machines.some(({ nodes }) => nodes !== undefined)) return;
  for (const machine of machines) {
    const { address, managers = [] } = machine.node ?? machine.silentNode ?? {};
    const isOnly = managers.length > 0 && managers.every((one) => hostOfManager(one) === address);
    if (isOnly && machine.node?.state !== 'locked') throw new OnlyManagerDown(machine);
  }
}

/** Takes the port, and the brackets of IPv6, off a manager's address. */
export const hostOfManager = (address: string): string => address.replace(/^\[|\]?:\d+$/g, '');

const inspectOrError = (host: string): Promise<MachineFacts | LoginError> =>
  inspect(host).catch((error: unknown) => (error instanceof LoginError ? error : Promise.reject(error)));

/** Inspects the machines one at a time, because ssh and sudo may prompt for each. */
export async function inspectAll(hosts: readonly string[]): Promise<MachineFacts[]> {
  const machines: MachineFacts[] = [];
  for (const host of new Set(hosts)) machines.push(await inspect(host));
  return machines;
}

export function inspect(host: string): Promise<MachineFacts> {
  console.error(`Connecting to ${host}...`);
  return inspectMachine(machineAt(host));
}
