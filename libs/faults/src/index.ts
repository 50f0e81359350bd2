export { ProcessFaults } from './process-faults.js';
export { HangWatch } from './hang-watch.js';
export { startWatchdog } from './watchdog.js';
