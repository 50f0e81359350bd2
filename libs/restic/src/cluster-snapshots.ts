/**
 * The snapshots in the cluster's repository. Each has one file: a state as `enxame backup` writes it, or an image as `docker save`
 * does. An image is stored once, and the tags of each state name the images that belong to it. Pure.
 */
import { inWrittenOrder, originalWriterId } from '#libs/model';
import type { Snapshot } from './repository.js';
import { writerTag } from './volume-snapshots.js';

export const stateFile = 'cluster.backup';
export const imageFile = 'image.tar';

export interface ImageSnapshot {
  id: string;
  clusterId: string;
  writer: string;
  /** The image reference as it appears in a service. */
  reference: string;
  digest: string;
}

export interface StateSnapshot {
  id: string;
  atMs: number;
  clusterId: string;
  /**
   * The cluster instance that wrote the state. One writer's states form one line of backups. Format 5 names no
   * writer, so its states count as the original cluster's.
   */
  writer: string;
  /** The writers that this one was restored from. */
  ancestors: string[];
  host?: string | undefined;
  /** The state's position in the repository, which does not depend on clocks. */
  sequence?: number | undefined;
  /** The state that this one follows. */
  parent?: string | undefined;
  bytes: number;
  services: number;
  /** The IDs of the image snapshots that belong to this state. */
  images: string[];
}

export function imageTags({ clusterId, writer, reference, digest }: Omit<ImageSnapshot, 'id'>): string[] {
  return ['image', `cluster=${clusterId}`, writerTag(writer), `name=${reference}`, `digest=${digest}`];
}

export function stateTags(state: Omit<StateSnapshot, 'id' | 'atMs' | 'bytes'>): string[] {
  const { clusterId: cluster, writer, host, sequence, parent, services } = state;
  return [
    'state',
    ...Object.entries({
      cluster,
      writer,
      host: host?.replaceAll(',', ''),
      sequence,
      parent,
      services,
    }).flatMap(([name, value]) => (value === undefined ? [] : `${name}=${value}`)),
    ...state.ancestors.map((id) => `ancestor=${id}`),
    ...state.images.map((id) => `uses=${id}`),
  ];
}

/** Returns the states in the order in which they were written, and the images in the order of the input. */
export function clusterSnapshotsOf(snapshots: readonly Snapshot[]): {
  states: StateSnapshot[];
  images: ImageSnapshot[];
} {
  const states: StateSnapshot[] = [];
  const images: ImageSnapshot[] = [];
  for (const { id, atMs, tags, bytes } of snapshots) {
    const all = (name: string): string[] =>
      tags.filter((tag) => tag.startsWith(`${name}=`)).map((tag) => tag.slice(name.length + 1));
    const one = (name: string): string => all(name)[0] ?? '';
    const clusterId = one('cluster');
    const common = { id, clusterId, writer: one('writer') || originalWriterId(clusterId) };
    if (tags.includes('state'))
      states.push({
        ...common,
        atMs,
        ancestors: all('ancestor'),
        host: all('host')[0],
        sequence: Number(one('sequence')) || undefined,
        parent: all('parent')[0],
        bytes,
        services: Number(one('services')),
        images: all('uses'),
      });
    if (tags.includes('image')) images.push({ ...common, reference: one('name'), digest: one('digest') });
  }
  return { states: inWrittenOrder(states), images };
}
