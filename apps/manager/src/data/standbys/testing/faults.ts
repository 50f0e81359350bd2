/** Errors as a node would report them. */
import { EnxameError, type DiskProblem, type Fault } from '#libs/model';

export const errorWith = (fault: Fault, message: string): EnxameError =>
  new EnxameError('unavailable', message, { fault });

export const unreachable = (): EnxameError =>
  errorWith({ kind: 'unreachable' }, 'cannot reach 10.0.0.1:2378');

export const diskError = (problem: DiskProblem, message: string): EnxameError =>
  errorWith({ kind: 'disk', problem }, message);
