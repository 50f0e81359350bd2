/**
 * Builds `Config` and `HostConfig` as inspect shows them. The request overrides the image, and Docker's defaults fill
 * the rest. An omitted list is null, and an empty list stays empty.
 */
import type { ImageRunConfig } from '#libs/images';
import type { ContainerId } from '#libs/model';
import { maskedPaths, readOnlyPaths } from '#libs/runtime';
import { posix } from 'node:path';
import type { ContainerCreateDto, HostConfigDto } from './create-body.dto.js';

export type Shown = Record<string, unknown>;

export const shmBytesDefault = 64 * 1024 * 1024;

/** The fields in Docker's order, with the values that apply if the client sets nothing. */
const configDefaults: Shown = {
  Hostname: '',
  Domainname: '',
  User: '',
  AttachStdin: false,
  AttachStdout: false,
  AttachStderr: false,
  Tty: false,
  OpenStdin: false,
  StdinOnce: false,
  Env: [],
  Cmd: null,
  Image: '',
  Volumes: null,
  WorkingDir: '',
  Entrypoint: null,
  OnBuild: null,
  Labels: {},
};

/** Fields that are shown only if they are set. */
const configOptional = [
  'Healthcheck',
  'ArgsEscaped',
  'NetworkDisabled',
  'MacAddress',
  'StopSignal',
  'StopTimeout',
  'Shell',
] as const;

const configNames = [...Object.keys(configDefaults), ...configOptional];

const hostDefaults: Shown = {
  Binds: null,
  ContainerIDFile: '',
  LogConfig: { Type: 'json-file', Config: {} },
  NetworkMode: 'bridge',
  PortBindings: {},
  RestartPolicy: { Name: 'no', MaximumRetryCount: 0 },
  AutoRemove: false,
  VolumeDriver: '',
  VolumesFrom: null,
  ConsoleSize: [0, 0],
  CapAdd: null,
  CapDrop: null,
  CgroupnsMode: 'private',
  Dns: null,
  DnsOptions: null,
  DnsSearch: null,
  ExtraHosts: null,
  GroupAdd: null,
  IpcMode: 'private',
  Cgroup: '',
  Links: null,
  OomScoreAdj: 0,
  PidMode: '',
  Privileged: false,
  PublishAllPorts: false,
  ReadonlyRootfs: false,
  SecurityOpt: null,
  UTSMode: '',
  UsernsMode: '',
  ShmSize: shmBytesDefault,
  Runtime: 'enxame',
  Isolation: '',
  CpuShares: 0,
  Memory: 0,
  NanoCpus: 0,
  CgroupParent: '',
  BlkioWeight: 0,
  BlkioWeightDevice: null,
  BlkioDeviceReadBps: null,
  BlkioDeviceWriteBps: null,
  BlkioDeviceReadIOps: null,
  BlkioDeviceWriteIOps: null,
  CpuPeriod: 0,
  CpuQuota: 0,
  CpuRealtimePeriod: 0,
  CpuRealtimeRuntime: 0,
  CpusetCpus: '',
  CpusetMems: '',
  Devices: null,
  DeviceCgroupRules: null,
  DeviceRequests: null,
  MemoryReservation: 0,
  MemorySwap: 0,
  MemorySwappiness: null,
  OomKillDisable: false,
  PidsLimit: null,
  Ulimits: null,
  CpuCount: 0,
  CpuPercent: 0,
  IOMaximumIOps: 0,
  IOMaximumBandwidth: 0,
  MaskedPaths: null,
  ReadonlyPaths: null,
};

const hostOptional = ['Annotations', 'Mounts', 'StorageOpt', 'Tmpfs', 'Sysctls', 'Init', 'Umask'] as const;

export const hostConfigNames: readonly string[] = [...Object.keys(hostDefaults), ...hostOptional];
/** PortBindings is not copied, because it may have tens of thousands of entries. */
const copiedHostNames = hostConfigNames.filter((name) => name !== 'PortBindings');

/** String fields that get Docker's default if they are missing or empty. */
const filledTexts = ['NetworkMode', 'CgroupnsMode', 'IpcMode', 'Runtime'];

export function shownConfig(
  body: ContainerCreateDto,
  image: ImageRunConfig,
  id: ContainerId,
): Shown & { Cmd: string[] | null; Entrypoint: string[] | null; Env: string[] } {
  const given = present(body as object, configNames);
  const volumes = { ...image.Volumes, ...body.Volumes };
  const ports = { ...image.ExposedPorts, ...body.ExposedPorts };
  const health = healthOf(body.Healthcheck, image.Healthcheck);
  const stopSignal = body.StopSignal || image.StopSignal;
  const { Healthcheck: _health, ...own } = given;
  return {
    ...configDefaults,
    ...own,
    Hostname: body.Hostname || id.slice(0, 12),
    User: body.User || image.User || '',
    ...(Object.keys(ports).length === 0 ? {} : { ExposedPorts: ports }),
    Env: envOf(body.Env ?? [], image.Env ?? []),
    ...programOf(body, image),
    ...(health === undefined ? {} : { Healthcheck: health }),
    Volumes: Object.keys(volumes).length === 0 ? null : volumes,
    WorkingDir: cleanPath(body.WorkingDir || image.WorkingDir || ''),
    Labels: { ...image.Labels, ...body.Labels },
    ...(stopSignal ? { StopSignal: stopSignal } : {}),
  };
}

/** The path without `.`, `..` and slashes at the end. */
function cleanPath(path: string): string {
  if (path === '') return '';
  const clean = posix.normalize(path);
  return clean.length > 1 ? clean.replace(/\/$/, '') : clean;
}

/**
 * An entrypoint in the request, even `--entrypoint ""`, replaces the image's entrypoint and discards the image's
 * command.
 */
function programOf(
  body: ContainerCreateDto,
  image: ImageRunConfig,
): { Cmd: string[] | null; Entrypoint: string[] | null } {
  const { Entrypoint: entrypoint, Cmd: command } = body;
  const hasEntrypoint = entrypoint !== undefined && entrypoint !== null && entrypoint.length > 0;
  const shown = {
    Cmd: command?.length || hasEntrypoint ? (command ?? null) : (image.Cmd ?? null),
    Entrypoint: entrypoint ?? image.Entrypoint ?? null,
  };
  // `--entrypoint ""` arrives as a list with one empty string.
  const clears = shown.Entrypoint?.length === 1 && shown.Entrypoint[0] === '';
  return clears ? { ...shown, Entrypoint: null } : shown;
}

/** Returns the name in `NAME=value`. */
export const variableOf = (entry: string): string => entry.split('=', 1)[0] ?? '';

/** Returns the client's variables, followed by the image's variables that the client did not set. */
function envOf(own: readonly string[], image: readonly string[]): string[] {
  const named = new Set(own.map(variableOf));
  return [...own, ...image.filter((entry) => !named.has(variableOf(entry)))];
}

function healthOf(
  own: ContainerCreateDto['Healthcheck'],
  image: ImageRunConfig['Healthcheck'],
): object | undefined {
  if (!own && !image) return undefined;
  const merged: Shown = { ...present(image ?? {}), ...nonZero(present(own ?? {})) };
  if (own?.Test?.length) merged['Test'] = own.Test;
  return merged;
}

export function shownHostConfig(host: HostConfigDto): Shown {
  const given = present(host as object, copiedHostNames);
  for (const name of filledTexts) if (given[name] === '') delete given[name];
  for (const name of hostOptional) if (isEmpty(given[name]) && name !== 'Init') delete given[name];
  const privileged = host.Privileged === true;
  return {
    ...hostDefaults,
    ...given,
    NetworkMode: networkModeShown(host.NetworkMode),
    LogConfig: { Type: host.LogConfig?.Type || 'json-file', Config: host.LogConfig?.Config ?? {} },
    RestartPolicy: shownRestart(host.RestartPolicy),
    PortBindings: host.PortBindings ?? {},
    ShmSize: host.ShmSize || shmBytesDefault,
    OomKillDisable: host.OomKillDisable ?? false,
    PidsLimit: host.PidsLimit && host.PidsLimit > 0 ? host.PidsLimit : null,
    MemorySwappiness: (host.MemorySwappiness ?? -1) < 0 ? null : host.MemorySwappiness,
    MemorySwap: host.Memory && !host.MemorySwap ? host.Memory * 2 : (host.MemorySwap ?? 0),
    MaskedPaths: host.MaskedPaths ?? (privileged ? null : maskedPaths),
    ReadonlyPaths: host.ReadonlyPaths ?? (privileged ? null : readOnlyPaths),
  };
}

export function shownRestart(policy: HostConfigDto['RestartPolicy']): Shown {
  return { Name: policy?.Name || 'no', MaximumRetryCount: policy?.MaximumRetryCount ?? 0 };
}

/** The default network is shown as `bridge`. */
function networkModeShown(mode: string | undefined): string {
  return mode === undefined || mode === '' || mode === 'default' ? 'bridge' : mode;
}

/** Returns a deep copy of the named fields, or of all fields, omitting undefined and null values. */
function present(from: object, names?: readonly string[]): Shown {
  const given = Object.entries(from).filter(
    ([name, value]) => value !== null && value !== undefined && (names === undefined || names.includes(name)),
  );
  return JSON.parse(JSON.stringify(Object.fromEntries(given))) as Shown;
}

function nonZero(values: Shown): Shown {
  return Object.fromEntries(Object.entries(values).filter(([, value]) => !isEmpty(value)));
}

function isEmpty(value: unknown): boolean {
  if (value === undefined || value === null || value === 0 || value === '' || value === false) return true;
  if (Array.isArray(value)) return value.length === 0;
  return typeof value === 'object' && Object.keys(value).length === 0;
}
