/**
 * In format 1, a task container's record may have no inspect document, and the container keeps running until its service
 * is updated. These functions derive the document from fields that every record has.
 */
import type { ContainerConfig } from '#libs/runtime';
import { shownConfig, shownHostConfig, type Shown } from '../request/shown-config.js';

export function olderConfig(config: ContainerConfig): Shown {
  return shownConfig(
    {
      Hostname: config.hostname,
      User: config.user,
      Tty: config.tty,
      OpenStdin: config.openStdin,
      Env: config.env,
      Cmd: config.argv,
      Image: config.image.reference,
      WorkingDir: config.workdir,
      Labels: config.labels,
      StopSignal: config.stopSignal,
    },
    {},
    config.id,
  );
}

export function olderHostConfig({ resources, readOnlyRootfs, security }: ContainerConfig): Shown {
  return shownHostConfig({
    Memory: resources.memoryBytes ?? 0,
    NanoCpus: resources.nanoCpus ?? 0,
    PidsLimit: resources.pids ?? null,
    ReadonlyRootfs: readOnlyRootfs,
    CapAdd: security.capabilitiesAdd,
    CapDrop: security.capabilitiesDrop,
  });
}
