export { Autoscaler, scalePeriodMs } from './autoscaler.js';
export { restoredCount, splitUpdate, withReplicas } from './replica-count.js';
export type { Verdict } from './service-scaler.js';
export { scaleMetrics, scaleRule, scaleSettingsOf, type ScaleMetric } from './settings.js';
