/** Builds the versions that the slow tests upgrade from, ahead of those tests. */
import {
  earlierVersion,
  firstVersion,
  lastWithoutFeatures,
  lastWithoutRecords,
  previousRelease,
} from '../harness/earlier-version.js';

for (const commit of [lastWithoutFeatures, lastWithoutRecords, previousRelease.commit, firstVersion])
  earlierVersion(commit);
