/**
 * Generates the IDs for the tasks of one pass. Random IDs each land on a different page of the store, which every write
 * of the task must fetch and copy. So when a pass creates many tasks, their IDs come in runs that share a prefix. The
 * remaining 22 characters keep them unique.
 */
import type { IdSource, ObjectId } from '#libs/model';

/** The first IDs are fully random, so that the tasks of a small service are easy to tell apart in a list. */
const unrelatedCount = 32;
const runLength = 256;
const sharedLength = 3;

export function neighbouringIds(newId: IdSource): IdSource {
  let made = 0;
  let beginning = '';
  return <Id extends ObjectId>() => {
    const id = newId<Id>();
    const place = made++ - unrelatedCount;
    if (place < 0) return id;
    if (place % runLength === 0) beginning = id.slice(0, sharedLength);
    return (beginning + id.slice(sharedLength)) as Id;
  };
}
