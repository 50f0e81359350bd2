/** Data that a snapshot, a restore, a failover or the end of a standby has set aside is the volume `VOLUME-KIND-TIME`. */
const keptCopyKinds = ['snapshot', 'replaced', 'diverged', 'standby'];

/** Matches the `-KIND-TIME` of a kept copy's name, for use in a regular expression. `time` matches its digits. */
export const keptCopySuffix = (time: string): string => `-(?:${keptCopyKinds.join('|')})-${time}`;
