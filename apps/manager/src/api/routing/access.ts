/** What the caller of a request may see and do. Controllers get it with `@Caller()`. The leader loads this file before NestJS. */
import {
  EnxameError,
  ownerStackOf,
  stackLabel,
  tokenStackLabel,
  type ClusterView,
  type NetworkSpec,
  type ServiceSpec,
  type Task,
} from '#libs/model';
import type { IncomingMessage } from 'node:http';

/** In ascending order: each role includes the rights of the roles before it. */
export const roles = ['viewer', 'operator', 'deployer', 'admin'] as const;
export type Role = (typeof roles)[number];

export { stackLabel };

/** The spec of a service, network, secret or config. */
export interface Named {
  Name: string;
  Labels?: Record<string, string>;
  /** Present if the object is a service. */
  TaskTemplate?: object;
}

export interface Access {
  /** The caller's token. Absent for the node's own sockets, where every caller is root. */
  readonly token?: { id: string; name: string };
  readonly role: Role;
  /** If absent, the caller has access to the whole cluster. */
  readonly stacks?: readonly string[];
  /** If absent, any valid spec is accepted. */
  readonly policy?: WritePolicy;
  /** Filled in while the request is handled: its object ("service web"), and the reason if it was refused. */
  readonly audit: {
    object?: string;
    refusal?: string;
    /** The audit log already has a recent identical entry, so this request is not logged. */
    isRepeat?: boolean;
    /**
     * Writes the entry before the request ends. Used for interactive sessions, which may last for days or end when the
     * manager crashes.
     */
    recordNow?(): void;
  };
}

/**
 * Checks specs after their defaults are filled in. All methods but `storedWarnings` throw `forbidden` with the reason.
 */
export interface WritePolicy {
  /** Returns the spec to store. */
  admitCreate(view: ClusterView, spec: ServiceSpec): ServiceSpec;
  /** Returns the spec to store: `before` scaled or restarted, if that is all the caller may do. */
  admitUpdate(view: ClusterView, spec: ServiceSpec, before: ServiceSpec): ServiceSpec;
  /** Returns the spec that a rollback from `current` stores. */
  admitRestore(view: ClusterView, spec: ServiceSpec, current: ServiceSpec): ServiceSpec;
  /**
   * Returns the reasons why the caller could not create this stored service. The caller may still scale it, restart it
   * and resubmit it unchanged.
   */
  storedWarnings(view: ClusterView, stored: ServiceSpec): string[];
  checkNetwork(view: ClusterView, spec: NetworkSpec): void;
  /** Checks the name and stack of a new object. */
  checkNew(view: ClusterView, noun: string, spec: Named): void;
}

/** Returns the access for one request on a node's local socket. */
export function rootAccess(): Access {
  return { role: 'admin', audit: {} };
}

/**
 * A login's token is named `OWNER#RANDOM`, where the owner is a person or a trust rule. No other token's name contains
 * this character.
 */
export const loginMark = '#';

/** The caller's name in histories and events. */
export function authorOf({ token }: Access): string {
  if (token === undefined) return 'root';
  return token.name.includes(loginMark)
    ? token.name.slice(0, token.name.lastIndexOf(loginMark))
    : `token ${token.name}`;
}

export function hasRole(access: Access, role: Role): boolean {
  return roles.indexOf(access.role) >= roles.indexOf(role);
}

/**
 * An object belongs to the stack in its label. Without the label, a secret, config, network or volume belongs to the
 * stack that its name starts with. A service without the label belongs to no stack, because the prefix
 * may match by chance, and a shell in the service exposes all its data.
 */
export function inScope({ stacks }: Access, { Name, Labels, TaskTemplate }: Named): boolean {
  if (stacks === undefined) return true;
  const stack = TaskTemplate ? ownerStackOf(Labels) : Labels?.[stackLabel];
  if (stack !== undefined) return stacks.includes(stack);
  return !TaskTemplate && stacks.some((each) => Name.startsWith(`${each}_`));
}

/** Throws if the object is outside the caller's stacks. The audit log names the first object that a request checks. */
export function requireInScope(access: Access, noun: string, spec: Named): void {
  access.audit.object ??= `${noun} ${spec.Name}`;
  if (inScope(access, spec)) return;
  const byName = access.stacks?.find((each) => spec.Name.startsWith(`${each}_`));
  const hint =
    byName !== undefined && ownerStackOf(spec.Labels) === undefined
      ? `: it is in no stack. An admin can give it the label ${tokenStackLabel}=${byName}`
      : '';
  throw forbidden(
    access,
    `is limited to ${describeStacks(access)}, and ${noun} ${spec.Name} is outside that scope${hint}`,
  );
}

/** Name and labels of a task's service, also after the service was removed. */
export function serviceOfTask(view: ClusterView, task: Readonly<Task>): Named {
  const spec = view.services.get(task.serviceId)?.spec;
  if (spec !== undefined) return spec;
  const revision = view.revisions.get(task.revisionId);
  return { Name: revision?.serviceName ?? '', Labels: revision?.serviceLabels, TaskTemplate: {} };
}

export function describeStacks({ stacks = [] }: Access): string {
  return `${stacks.length === 1 ? 'stack' : 'stacks'} ${stacks.join(', ')}`;
}

/** `reason` continues the sentence: "token ci (deployer) may not ...". */
export function forbidden({ token, role, audit }: Access, reason: string): EnxameError {
  audit.refusal = reason;
  return new EnxameError('forbidden', `permission denied: token ${token?.name ?? ''} (${role}) ${reason}`);
}

const accessByRequest = new WeakMap<IncomingMessage, Access>();

export function setAccess(request: IncomingMessage, access: Access): void {
  accessByRequest.set(request, access);
}

/** Throws for a request that bypassed the router: there is no default caller. */
export function accessOf(request: IncomingMessage): Access {
  const access = accessByRequest.get(request);
  if (access === undefined)
    throw new Error(
      'internal error: the caller is unknown, because the request did not come through the API router',
    );
  return access;
}

/**
 * Returns the stacks that a query covers: the requested ones, or else the caller's. Undefined means all stacks. Used
 * for queries that are forwarded to the leader without the token.
 */
export function stacksWithin(access: Access, asked: string[] | undefined): string[] | undefined {
  const foreign = asked?.find((stack) => access.stacks?.includes(stack) === false);
  if (foreign !== undefined)
    throw forbidden(
      access,
      `is limited to ${describeStacks(access)}, and stack ${foreign} is outside that scope`,
    );
  return asked ?? access.stacks?.slice();
}
