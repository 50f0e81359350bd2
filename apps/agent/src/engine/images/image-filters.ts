/** The filters of `docker images` and `docker image prune`. */
import { labelsMatch, pruneFilterNames as commonNames, untilMsOf, type Filters } from '#libs/docker-api';
import { familiarName, matchesPattern, parseReference, type Image, type ImageStore } from '#libs/images';
import { EnxameError, invalidArgument } from '#libs/model';

export const listFilterNames = ['dangling', 'label', 'before', 'since', 'reference', 'until'] as const;
export const pruneFilterNames = ['dangling', ...commonNames] as const;

export function flagOf(filters: Filters, name: string, absent: boolean): boolean;
export function flagOf(filters: Filters, name: string, absent: undefined): boolean | undefined;
export function flagOf(filters: Filters, name: string, absent: boolean | undefined): boolean | undefined {
  const value = filters.get(name)?.[0];
  if (value === undefined) return absent;
  if (['true', '1', 'True', 'TRUE', 't', 'T'].includes(value)) return true;
  if (['false', '0', 'False', 'FALSE', 'f', 'F'].includes(value)) return false;
  throw invalidArgument(`invalid filter '${name}=[${value}]'`);
}

/** Matches the patterns against the name, and against its familiar form without the tag. */
function isNamed(name: string, patterns: readonly string[]): boolean {
  const short = familiarName(parseReference(name));
  return patterns.some((pattern) => matchesPattern(pattern, name) || matchesPattern(pattern, short));
}

function createdAtMsOf(store: ImageStore, name: string): number {
  const image = store.find(name);
  if (image === undefined) throw new EnxameError('not-found', `No such image: ${name}`);
  return image.createdAtMs;
}

export function selectImages(store: ImageStore, filters: Filters, nowMs: number): Image[] {
  const dangling = flagOf(filters, 'dangling', undefined);
  const before = filters.get('before')?.map((name) => createdAtMsOf(store, name));
  const since = filters.get('since')?.map((name) => createdAtMsOf(store, name));
  // Listing accepts several `until` values, of which the earliest applies. Pruning accepts only one.
  const until = filters.get('until')?.map((each) => untilMsOf(new Map([['until', [each]]]), nowMs) ?? 0);
  const patterns = filters.get('reference');
  const chosen = store.list().filter((image) => {
    const { createdAtMs } = image;
    if (dangling !== undefined && dangling !== (image.tags.length === 0)) return false;
    if (before?.some((limit) => createdAtMs >= limit) === true) return false;
    if (since?.some((limit) => createdAtMs <= limit) === true) return false;
    if (until?.some((limit) => createdAtMs >= limit) === true) return false;
    return labelsMatch(filters, 'label', image.config.Labels);
  });
  if (patterns === undefined) return chosen;
  // Show only the names of an image that match the filter.
  return chosen.flatMap((image) => {
    const tags = image.tags.filter((name) => isNamed(name, patterns));
    const repoDigests = image.repoDigests.filter((name) => isNamed(name, patterns));
    return tags.length + repoDigests.length === 0 ? [] : [{ ...image, tags, repoDigests }];
  });
}
