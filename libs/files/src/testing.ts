/** Helpers for testing code that stores records on disk. */
export { PowerCuts, quickPlace, type Cut } from './testing/power-cuts.js';
