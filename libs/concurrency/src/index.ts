/** Helpers that order and limit concurrent work. */
export { untilAborted } from './aborted.js';
export { Backoff } from './backoff.js';
export { forEachLimited, Limiter } from './limiter.js';
export { byTime, mergeByTime } from './merge-by-time.js';
export { Reconciler, type ReconcilerReport } from './reconciler.js';
export { Turns } from './turns.js';
export { Users } from './users.js';
export { atOnce, inTimeSlices, mapInSteps } from './time-slices.js';
