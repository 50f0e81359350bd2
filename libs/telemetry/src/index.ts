export { createTelemetry, type TelemetryOptions } from './create-telemetry.js';
export { createMemoryTelemetry } from './memory-telemetry.js';
export type { TelemetryLimits } from './limits.js';
export * from './contract.js';
