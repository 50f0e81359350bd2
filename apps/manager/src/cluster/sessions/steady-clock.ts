/**
 * A monotonic clock for timeouts. The system clock may be stepped at any moment. Every node would then seem to have
 * been silent for the length of the step, and its tasks would be moved.
 */
import type { Clock } from '../../timing/clock.js';

/**
 * Starts from the system time at which this process started, because the nodes' stored timestamps use the system clock.
 */
export const steadyClock: Clock = { nowMs: () => performance.timeOrigin + performance.now() };
