import { EnxameError } from '#libs/model';

/** Creates an error with the line and column, as Go does. */
export function templateError(template: string, at: number, why: string): EnxameError {
  const before = template.slice(0, at).split('\n');
  const column = (before.at(-1) ?? '').length + 1;
  return new EnxameError('invalid-argument', `template: ${before.length}:${column}: ${why}`);
}
