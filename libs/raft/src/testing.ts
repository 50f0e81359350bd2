/** For the simulation and other tests: internals of the driver, and cores with deliberate bugs. */
export { termInOutline } from './core/outline.js';
export { type Rules, soundRules } from './core/rules.js';
export { type FaultName, faultNames, faults, faultyRules, needsOf } from './core/testing/faults.js';
export { recover } from './driver/recovery.js';
