/** Refuses to blank a value in use because a variable is not set, as in a pipeline that lacks the user's variables. */
import { ComposeError, type Position } from '../contract.js';
import type { StackPayload } from '../convert/stack.js';
import type { LivePayload } from './cluster.js';
import type { ServicePlan } from './service-plan.js';

export function refuseBlanking(
  services: readonly ServicePlan[],
  payloads: readonly { payload: StackPayload; live: LivePayload | undefined }[],
): void {
  for (const { service, live, differences } of services) {
    const variables = live?.Spec.TaskTemplate.ContainerSpec?.Env ?? [];
    const hasValue = (field: string): boolean =>
      !field.startsWith('env ') ||
      variables.some((each) => each.startsWith(`${field.slice(4)}=`) && each !== `${field.slice(4)}=`);
    const blank = service.blanks?.find(
      ({ field }) =>
        hasValue(field) &&
        differences.some((each) => each.field === field && each.change !== 'added' && each.before !== ''),
    );
    if (blank) throw refusal(blank.at, blank.unset, `${blank.field} of service ${service.key}`);
  }
  for (const { payload, live } of payloads)
    if (live?.isOutdated && payload.unset !== undefined)
      throw refusal(payload.at, payload.unset, `${payload.kind} ${payload.title}`);
}

const refusal = (at: Position, name: string, what: string): ComposeError =>
  new ComposeError(
    at,
    `variable ${name} is not set, so ${what} would lose its present value. Set it, or write \${${name}:-} if it may be empty`,
  );
