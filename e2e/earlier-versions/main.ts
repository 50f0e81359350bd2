/** Builds the release that the slow tests upgrade from, ahead of those tests. */
import { earlierVersion } from '../harness/earlier-version.js';

earlierVersion();
