/**
 * Ids for the tasks of one pass. Random ones each fall on another page of the store, which every write of the task has to fetch and to copy:
 * where a pass makes many, they come in runs that begin alike. The remaining 22 characters keep them apart.
 */
import type { IdSource, ObjectId } from '#libs/model';

/** Tasks of a service that people read in a list differ from their first characters on. */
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
