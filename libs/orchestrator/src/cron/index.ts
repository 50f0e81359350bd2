/** Services that run on a schedule. */
export { RunHistory } from './history.js';
export { cronRule, isScheduled, readCron, type CronJob } from './labels.js';
export { nextRunAtMs } from './plan-cron.js';
export * from './tables.js';
export { parseLimitMs } from './time-limit.js';
export { TimeZone } from './time-zone.js';
export { parseSchedule, type CronSchedule } from './expression.js';
export { formatInstant, listTimes, nextTime, timesListedMax } from './times.js';
export { pauseSchedule, resumeSchedule } from './pause.js';
export { hasLostSchedule, restsBetweenRuns } from './removed-schedule.js';
export { whyStuck } from './stuck-runs.js';
