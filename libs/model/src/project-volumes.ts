/** How `enxame deploy --binds-as-volumes` asks a node to prepare a volume that stands for a directory of the project. */

/** On a volume mount: paths in the volume that the node creates if they are missing. Percent-encoded, and separated by commas. */
export const volumePathsLabel = 'com.enxame.volume-paths';

/** A secret or config with the target `DIRECTORY/VOLUME/PATH` is not mounted. The node copies it into that volume while the volume is new. */
export const firstFilesDirectory = '/.enxame-first-files';
