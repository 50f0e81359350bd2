/** Volumes as Docker shows them. */
import { rfc3339Nano } from '#libs/docker-api';
import type { LocalVolume } from '#libs/runtime';

/** Docker's label for a volume that was created without a name. */
const anonymousLabel = 'com.docker.volume.anonymous';

export function volumeLabels(volume: LocalVolume): Record<string, string> {
  return volume.anonymous ? { ...volume.labels, [anonymousLabel]: '' } : volume.labels;
}

export function presentVolume(
  volume: LocalVolume,
  usage?: { bytes: number; users: number },
): Record<string, unknown> {
  const labels = volumeLabels(volume);
  return {
    ...(volume.createdAtMs === 0
      ? {}
      : { CreatedAt: rfc3339Nano(Math.floor(volume.createdAtMs / 1_000) * 1_000) }),
    Driver: volume.driver ?? 'local',
    Labels: Object.keys(labels).length === 0 ? null : labels,
    // Only the plugin knows the mount point of its volumes.
    Mountpoint: volume.driver === undefined ? volume.source : '',
    Name: volume.name,
    Options: volume.options ?? null,
    Scope: volume.scope ?? 'local',
    ...(usage === undefined ? {} : { UsageData: { RefCount: usage.users, Size: usage.bytes } }),
  };
}
