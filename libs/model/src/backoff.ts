/** The delay before a retry: `first` after one failure, and twice as long after each further one, up to `max`. */
export function backoffMs({ first, max }: { first: number; max: number }, failures: number): number {
  return Math.min(first * 2 ** (failures - 1), max);
}

/** Cuts a delay by up to half, so that nodes do not all retry at the same time. `fraction` is random, from 0 to 1. */
export const withJitter = (delayMs: number, fraction: number): number => delayMs * (0.5 + fraction / 2);
