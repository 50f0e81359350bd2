/** What a client needs to pack a build context, without loading the rest of this library. */
export { tarEnd, tarFile, tarHeader, tarPadding } from '../archive/tar-writer.js';
export { readBuildText } from './build-text.js';
export { isIgnored, mayKeepBelow, readIgnoreFile } from './ignore-file.js';
