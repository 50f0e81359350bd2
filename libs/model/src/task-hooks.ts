/**
 * Commands that run inside a task's container after its start and before its stop. They travel in two variables, as JSON,
 * because their own variables may be secret. The program does not get those two. Pure.
 */
import { invalidArgument } from './errors.js';

export const hookVariables = { postStart: 'ENXAME_POST_START', preStop: 'ENXAME_PRE_STOP' } as const;
export type HookStage = keyof typeof hookVariables;

export interface TaskHook {
  command: string[];
  user?: string;
  workingDir?: string;
  /** `NAME=value` */
  environment?: string[];
  privileged?: boolean;
}

export const isHookVariable = (assignment: string): boolean =>
  Object.values(hookVariables).some((name) => assignment.startsWith(`${name}=`));

/** Escapes the second of two braces, so that nothing takes the text for a template. */
export const hookAssignment = (stage: HookStage, hooks: readonly TaskHook[]): string =>
  `${hookVariables[stage]}=${JSON.stringify(hooks).replace(/(?<=\{)\{/g, '\\u007b')}`;

/** Throws `invalid-argument` without repeating the value. */
export function hooksIn(variables: readonly string[] = [], stage: HookStage): TaskHook[] {
  const name = hookVariables[stage];
  const text = variables.findLast((each) => each.startsWith(`${name}=`))?.slice(name.length + 1);
  try {
    const hooks = JSON.parse(text ?? '[]') as TaskHook[];
    if (hooks.every(isHook)) return hooks;
  } catch {
    // Drop the parser's message, because it would quote the value.
  }
  throw invalidArgument(
    `the variable ${name} must be a JSON list such as [{"command": ["touch", "/ready"]}]`,
  );
}

function isHook({
  command,
  user = '',
  workingDir = '',
  environment = [],
  privileged = false,
}: TaskHook): boolean {
  const texts = [user, workingDir, ...command.values(), ...environment.values()];
  return (
    command.length > 0 && typeof privileged === 'boolean' && texts.every((each) => typeof each === 'string')
  );
}
