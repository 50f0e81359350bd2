/**
 * The snapshots in the cluster's repository. Each has one file: a state as `enxame backup` writes it, or an image as `docker save`
 * does. An image is stored once, and the tags of each state name the images that belong to it. Pure.
 */
import type { Snapshot } from './repository.js';

export const stateFile = 'cluster.backup';
export const imageFile = 'image.tar';

export interface ImageSnapshot {
  id: string;
  clusterId: string;
  /** As a service names it. */
  reference: string;
  digest: string;
}

export interface StateSnapshot {
  id: string;
  atMs: number;
  clusterId: string;
  services: number;
  /** The IDs of snapshots. */
  images: string[];
}

export function imageTags({ clusterId, reference, digest }: Omit<ImageSnapshot, 'id'>): string[] {
  return ['image', `cluster=${clusterId}`, `name=${reference}`, `digest=${digest}`];
}

export const statesTagged = (clusterId: string): string[] => ['state', `cluster=${clusterId}`];

export function stateTags({ clusterId, services, images }: Omit<StateSnapshot, 'id' | 'atMs'>): string[] {
  return [...statesTagged(clusterId), `services=${services}`, ...images.map((id) => `uses=${id}`)];
}

/** Keeps the order. */
export function clusterSnapshotsOf(snapshots: readonly Snapshot[]): {
  states: StateSnapshot[];
  images: ImageSnapshot[];
} {
  const states: StateSnapshot[] = [];
  const images: ImageSnapshot[] = [];
  for (const { id, atMs, tags } of snapshots) {
    const all = (name: string): string[] =>
      tags.filter((tag) => tag.startsWith(`${name}=`)).map((tag) => tag.slice(name.length + 1));
    const one = (name: string): string => all(name)[0] ?? '';
    const clusterId = one('cluster');
    if (tags.includes('state'))
      states.push({ id, atMs, clusterId, services: Number(one('services')), images: all('uses') });
    if (tags.includes('image')) images.push({ id, clusterId, reference: one('name'), digest: one('digest') });
  }
  return { states, images };
}
