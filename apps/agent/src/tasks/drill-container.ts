/** The container of a drill: the service's own, cut off from the network and from all real data. Pure. */
import { nanosecondsPerMillisecond } from '#libs/model';
import type { ContainerHealth } from '#libs/runtime';
import type { ContainerCreateDto, MountDto } from '../engine/containers/request/create-body.dto.js';

export interface DrillVolume {
  name: string;
  /** Where it is mounted, if the spec does not name it: for an anonymous volume, or a name with a template. */
  target?: string | undefined;
}

export interface DrillSetting {
  serviceName: string;
  volumes: readonly DrillVolume[];
  /** Returns the node's path to a restored volume, or to a subpath in it. */
  pathOf(volume: string, subpath: string): string;
  health: ContainerHealth;
}

/** Docker's default capabilities and those that databases ask for. None of them reaches outside the container. */
const harmlessCapability =
  /^(CAP_)?(AUDIT_WRITE|CHOWN|DAC_OVERRIDE|FOWNER|FSETID|IPC_LOCK|KILL|MKNOD|NET_(ADMIN|BIND_SERVICE|RAW)|SET(FCAP|GID|PCAP|UID)|SYS_(CHROOT|NICE|RESOURCE))$/i;
const probeIntervalMs = 1_000;
const startMsMax = 3_600_000;

/**
 * `task` is the create request for a task of the service. `leftOut` lists the targets of the mounts whose content the
 * drill lacks.
 */
export function drillContainerOf(
  task: ContainerCreateDto,
  setting: DrillSetting,
): { body: ContainerCreateDto; leftOut: string[] } {
  const { serviceName, health } = setting;
  const host = task.HostConfig ?? {};
  const { mounts, leftOut } = mountsOf(host.Mounts ?? [], setting);
  const hostname = task.Hostname || 'drill';
  const ownNames = new Set([hostname, serviceName, serviceName.replace(/^[^_]+_/, '')]);
  // The container gets as long as a task would, but a success is noticed sooner.
  const startMs = Math.min(health.startPeriodMs + health.intervalMs * health.retries, startMsMax);
  const interval = probeIntervalMs * nanosecondsPerMillisecond;
  const body: ContainerCreateDto = {
    ...task,
    Hostname: hostname,
    // No labels, so that proxies and watchdogs do not mistake the container for a task.
    Labels: {},
    Healthcheck: {
      ...task.Healthcheck,
      StartPeriod: startMs * nanosecondsPerMillisecond,
      StartInterval: interval,
      Interval: interval,
      Retries: 1,
    },
    // Keep only the listed settings, because devices, privileges and shared namespaces all give access to real data.
    HostConfig: {
      NetworkMode: 'none',
      ExtraHosts: [...ownNames].map((name) => `${name}:127.0.0.1`),
      Mounts: mounts,
      Tmpfs: host.Tmpfs,
      ShmSize: host.ShmSize,
      ReadonlyRootfs: host.ReadonlyRootfs,
      GroupAdd: host.GroupAdd,
      Init: host.Init,
      Ulimits: host.Ulimits,
      Runtime: host.Runtime,
      UsernsMode: host.UsernsMode,
      SecurityOpt: host.SecurityOpt?.filter((option) => /^(no-new-privileges|seccomp)/.test(option)),
      CapAdd: host.CapAdd?.filter((name) => harmlessCapability.test(name)),
      CapDrop: host.CapDrop,
      LogConfig: { Type: 'json-file', Config: { 'max-size': '1m' } },
      // The real services come first when CPU or memory runs short.
      Memory: host.Memory,
      CpuShares: 256,
      OomScoreAdj: 1000,
    },
  };
  return { body, leftOut };
}

function mountsOf(
  asked: readonly MountDto[],
  { volumes, pathOf }: DrillSetting,
): { mounts: MountDto[]; leftOut: string[] } {
  const trimmed = (path = ''): string => path.replace(/\/+$/, '');
  const ofImage = volumes
    .filter(({ target }) => target && !asked.some(({ Target }) => trimmed(Target) === trimmed(target)))
    .map(({ target }): MountDto => ({ Type: 'volume', Target: target }));
  const leftOut: string[] = [];
  const mounts = [...asked, ...ofImage].flatMap((mount): MountDto[] => {
    const { Type, Source, Target = '', ReadOnly, VolumeOptions } = mount;
    if (Type === 'tmpfs' || Type === 'image') return [mount];
    const restored = volumes.find(
      ({ name, target }) => name === Source || trimmed(target) === trimmed(Target),
    );
    if (Type === 'volume' && restored !== undefined) {
      const path = pathOf(restored.name, VolumeOptions?.Subpath ?? '');
      return [{ Type: 'bind', Source: path, Target, ReadOnly, BindOptions: { IdMap: true } }];
    }
    leftOut.push(Target);
    // Substitute an anonymous volume, which is removed with the container.
    return Type === 'volume' && !VolumeOptions?.Subpath ? [{ Type, Target }] : [];
  });
  return { mounts, leftOut };
}
