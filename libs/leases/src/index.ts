/** The leases that keep a node from writing to volumes whose standby has taken over. docs/contributing/standbys.md has the design. */
export { Grants } from './grants.js';
export { LeaseHolder, type Deadlines } from './holder.js';
export * from './terms.js';
export { Witness } from './witness.js';
