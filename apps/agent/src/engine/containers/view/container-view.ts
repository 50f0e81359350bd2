/** Containers as Docker shows them: the line of `docker ps`, and the document of `docker inspect`. */
import { rfc3339Nano } from '#libs/docker-api';
import type { ContainerState } from '#libs/runtime';
import { presentMounts } from './mount-view.js';
import {
  networkModeOf,
  networksOf,
  portListOf,
  presentNetworkSettings,
  type NetworkContext,
} from './network-view.js';
import { olderConfig, olderHostConfig } from './older-tasks.js';
import { presentState, stateWord, statusText } from './state-view.js';

export interface ContainerSizes {
  /** Bytes in the container's own layer. */
  written: number;
  image: number;
}

export interface SummaryContext extends NetworkContext {
  nowMs: number;
  /** The image's name, or its ID if the name now refers to another image. */
  image: string;
  /** Names that other containers' links give this one. */
  linkedNames: readonly string[];
  sizes?: ContainerSizes | undefined;
}

export function presentSummary(state: ContainerState, context: SummaryContext): Record<string, unknown> {
  const { config } = state;
  const [path = '', ...args] = config.argv;
  const command = [path, ...args.map((word) => (word.includes(' ') ? `'${word}'` : word))].join(' ');
  return {
    Id: config.id,
    Names: [`/${config.name}`, ...context.linkedNames],
    Image: context.image,
    ImageID: config.image.id,
    Command: command,
    Created: Math.floor(config.createdAtMs / 1_000),
    Ports: state.phase === 'running' ? portListOf(context.exposed, context.ports) : [],
    ...sizesOf(context.sizes),
    Labels: config.labels,
    State: stateWord(state),
    Status: statusText(state, context.nowMs),
    HostConfig: { NetworkMode: networkModeOf(config), ...annotationsOf(config) },
    NetworkSettings: { Networks: networksOf(state, context.unnamed) },
    Mounts: presentMounts(config),
  };
}

export function presentContainer(
  state: ContainerState,
  context: NetworkContext & { execIds: readonly string[]; sizes?: ContainerSizes | undefined },
): Record<string, unknown> {
  const { config, files } = state;
  const [path = '', ...args] = config.argv;
  return {
    Id: config.id,
    Created: rfc3339Nano(config.createdAtMs),
    Path: path,
    Args: args,
    State: presentState(state),
    Image: config.image.id,
    ResolvConfPath: files?.resolvConf ?? '',
    HostnamePath: files?.hostname ?? '',
    HostsPath: files?.hosts ?? '',
    LogPath: config.log.driver === 'none' ? '' : (files?.log ?? ''),
    Name: `/${config.name}`,
    RestartCount: state.restartCount ?? 0,
    Driver: 'overlay2',
    Platform: 'linux',
    MountLabel: '',
    ProcessLabel: '',
    AppArmorProfile: config.security.appArmorProfile ?? '',
    ExecIDs: context.execIds.length === 0 ? null : context.execIds,
    HostConfig: config.inspect?.hostConfig ?? olderHostConfig(config),
    GraphDriver: {
      Data: {
        LowerDir: config.rootLayers.join(':'),
        MergedDir: files?.mountPoint ?? '',
        UpperDir: files?.upperDir ?? '',
        WorkDir: files?.workDir ?? '',
      },
      Name: 'overlay2',
    },
    // `docker inspect` shows `SizeRw` even if it is 0, whereas `sizesOf` omits it for lists.
    ...(context.sizes === undefined ? {} : { SizeRw: context.sizes.written, ...sizesOf(context.sizes) }),
    Mounts: presentMounts(config),
    Config: config.inspect?.config ?? olderConfig(config),
    NetworkSettings: presentNetworkSettings(state, context),
  };
}

function annotationsOf({ inspect }: ContainerState['config']): { Annotations?: object } {
  const { Annotations } = (inspect?.hostConfig ?? {}) as { Annotations?: object | null };
  return Annotations && Object.keys(Annotations).length > 0 ? { Annotations } : {};
}

function sizesOf(sizes: ContainerSizes | undefined): Record<string, number> {
  if (sizes === undefined) return {};
  // Go's `omitempty` omits a zero.
  return {
    ...(sizes.written === 0 ? {} : { SizeRw: sizes.written }),
    SizeRootFs: sizes.image + sizes.written,
  };
}
