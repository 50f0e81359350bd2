/** What `enxame deploy` and the cluster agree on about the volumes of a project. */

/** On a volume mount: paths in the volume that the node creates if they are missing. Percent-encoded, and separated by commas. */
export const volumePathsLabel = 'com.enxame.volume-paths';

/** A secret or config with the target `DIRECTORY/VOLUME/PATH` is not mounted. The node copies it into that volume while the volume is new. */
export const firstFilesDirectory = '/.enxame-first-files';

/** The manager's warning that two services write to one volume. `enxame deploy` hides it if both are in the project. */
export function secondWriterWarning({
  volume,
  first,
  second,
}: Record<'volume' | 'first' | 'second', string>): string {
  return `service ${first} already writes to volume ${volume}, and ${second} will write to it at the same time. That corrupts a database: if ${second} replaces ${first}, remove ${first} first`;
}
