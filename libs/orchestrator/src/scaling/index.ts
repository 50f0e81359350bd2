export { Autoscaler, scalePeriodMs, validSettingsOf } from './autoscaler.js';
export { splitUpdate, withReplicas } from './replica-count.js';
export type { Verdict } from './service-scaler.js';
export { scaleLabels, scaleMetrics, type ScaleMetric } from './settings.js';
