import type { EventHistory } from './event-history.js';
import type { EventRecord } from './event-record.js';

/** Returns the start record of each unresolved problem, by problem key. */
export async function openProblems(history: Pick<EventHistory, 'read'>): Promise<Map<string, EventRecord>> {
  const latest = new Map<string, EventRecord>();
  for await (const records of history.read({ containing: '"problemKey"' }))
    for (const record of records)
      if (record.problemKey && !latest.has(record.problemKey)) latest.set(record.problemKey, record);
  return new Map([...latest].filter(([, { level }]) => level === 'problem'));
}
