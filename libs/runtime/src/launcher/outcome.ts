import type { ErrorCode } from '#libs/model';

/** Outcome of a launch, an exec or a held start. A refusal by the kernel is an expected outcome, not a throw. */
export type LaunchOutcome = LaunchSuccess | LaunchFailure;

export interface LaunchSuccess {
  ok: true;
  /** As the node sees it. */
  pid: number;
  startedAtMs: number;
}

export interface LaunchFailure {
  ok: false;
  /** The operation that failed, in words: `mount proc on /proc`, `exec "nginx"`. */
  step: string;
  /** 0 if the failure has no error number, as when a hook fails or the plan cannot be built. */
  errno: number;
  /** One line for users: step and reason. */
  message: string;
  /** As in shells: 127 not found, 126 cannot be run; 128 for everything before the exec. */
  exitCode: number;
  /** Set if the node is at fault, not the request. */
  code?: ErrorCode;
}
