/** Makes the entry the map's newest, and evicts the oldest one if the map then has more than `sizeMax`. */
export function keepNewest<T>(entries: Map<string, T>, key: string, value: T, sizeMax: number): void {
  entries.delete(key);
  entries.set(key, value);
  if (entries.size > sizeMax) entries.delete(entries.keys().next().value!);
}
