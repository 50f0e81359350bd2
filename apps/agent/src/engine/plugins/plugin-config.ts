/** The `config.json` of a plugin. Source: docs.docker.com/engine/extend/config. */
import { validateBody } from '#libs/docker-api';
import { EnxameError, invalidArgument } from '#libs/model';
import { Type } from 'class-transformer';
import { IsArray, IsBoolean, IsInt, IsObject, IsOptional, IsString, ValidateNested } from 'class-validator';

class NamedDto {
  @IsOptional() @IsString() Name?: string;
  @IsOptional() @IsString() Description?: string;
  @IsOptional() @IsArray() @IsString({ each: true }) Settable?: string[];
}

class EnvDto extends NamedDto {
  @IsOptional() @IsString() Value?: string;
}

class ArgsDto extends NamedDto {
  @IsOptional() @IsArray() @IsString({ each: true }) Value?: string[];
}

class MountDto extends NamedDto {
  @IsOptional() @IsString() Source?: string;
  @IsOptional() @IsString() Destination?: string;
  @IsOptional() @IsString() Type?: string;
  @IsOptional() @IsArray() @IsString({ each: true }) Options?: string[];
}

class DeviceDto extends NamedDto {
  @IsOptional() @IsString() Path?: string;
}

class InterfaceDto {
  @IsOptional() @IsArray() @IsString({ each: true }) Types?: string[];
  @IsOptional() @IsString() Socket?: string;
  @IsOptional() @IsString() ProtocolScheme?: string;
}

class LinuxDto {
  @IsOptional() @IsArray() @IsString({ each: true }) Capabilities?: string[];
  @IsOptional() @IsBoolean() AllowAllDevices?: boolean;
  @IsOptional() @IsArray() @ValidateNested({ each: true }) @Type(() => DeviceDto) Devices?: DeviceDto[];
}

class NetworkDto {
  @IsOptional() @IsString() Type?: string;
}

class UserDto {
  @IsOptional() @IsInt() UID?: number;
  @IsOptional() @IsInt() GID?: number;
}

class RootfsDto {
  @IsOptional() @IsString() type?: string;
  @IsOptional() @IsArray() @IsString({ each: true }) diff_ids?: string[];
}

export class PluginConfigDto {
  @IsOptional() @IsString() Description?: string;
  @IsOptional() @IsString() Documentation?: string;
  @IsOptional() @IsObject() @ValidateNested() @Type(() => InterfaceDto) Interface?: InterfaceDto;
  @IsOptional() @IsArray() @IsString({ each: true }) Entrypoint?: string[];
  @IsOptional() @IsString() WorkDir?: string;
  @IsOptional() @IsObject() @ValidateNested() @Type(() => UserDto) User?: UserDto;
  @IsOptional() @IsObject() @ValidateNested() @Type(() => NetworkDto) Network?: NetworkDto;
  @IsOptional() @IsObject() @ValidateNested() @Type(() => LinuxDto) Linux?: LinuxDto;
  @IsOptional() @IsString() PropagatedMount?: string;
  @IsOptional() @IsBoolean() IpcHost?: boolean;
  @IsOptional() @IsBoolean() PidHost?: boolean;
  @IsOptional() @IsArray() @ValidateNested({ each: true }) @Type(() => MountDto) Mounts?: MountDto[];
  @IsOptional() @IsArray() @ValidateNested({ each: true }) @Type(() => EnvDto) Env?: EnvDto[];
  @IsOptional() @IsObject() @ValidateNested() @Type(() => ArgsDto) Args?: ArgsDto;
  @IsOptional() @IsString() DockerVersion?: string;
  @IsOptional() @IsObject() @ValidateNested() @Type(() => RootfsDto) rootfs?: RootfsDto;
}

interface Named {
  Name: string;
  Description: string;
  /** The fields that `docker plugin set` may change, or null. */
  Settable: string[] | null;
}

export interface PluginMount extends Named {
  Source: string | null;
  Destination: string;
  Type: string;
  Options: string[] | null;
}

export interface PluginDevice extends Named {
  Path: string | null;
}

/** A plugin's configuration with all fields filled in, as Docker shows and stores it. */
export interface PluginConfig {
  DockerVersion?: string;
  Description: string;
  Documentation: string;
  /** `Types` has entries such as `docker.volumedriver/1.0`. */
  Interface: { Types: string[]; Socket: string; ProtocolScheme?: string };
  Entrypoint: string[];
  WorkDir: string;
  User: object;
  Network: { Type: string };
  Linux: { Capabilities: string[] | null; AllowAllDevices: boolean; Devices: PluginDevice[] | null };
  PropagatedMount: string;
  IpcHost: boolean;
  PidHost: boolean;
  Mounts: PluginMount[] | null;
  Env: (Named & { Value: string | null })[] | null;
  Args: Named & { Value: string[] | null };
  /** The plugin's layers. Set once the plugin has been created. */
  rootfs?: { type?: string; diff_ids?: string[] };
}

/** Throws `invalid-argument` naming the field and the rule. */
export function readPluginConfig(bytes: Buffer): PluginConfig {
  let document: unknown;
  try {
    document = JSON.parse(bytes.toString('utf8'));
  } catch (cause) {
    throw new EnxameError('invalid-argument', 'failed to parse config: it is not JSON', { cause });
  }
  const given = validateBody(PluginConfigDto, document);
  const { Interface: face = {}, Linux: linux = {}, Args: args = {} } = given;
  const socket = face.Socket ?? '';
  // Refuse a path, because the name becomes part of a path on the node.
  if (socket.includes('/') || socket === '..')
    throw invalidArgument('invalid plugin config: Interface.Socket must be a file name, not a path');
  return {
    ...(given.DockerVersion === undefined ? {} : { DockerVersion: given.DockerVersion }),
    Description: given.Description ?? '',
    Documentation: given.Documentation ?? '',
    Interface: {
      Types: face.Types ?? [],
      Socket: socket,
      ...(face.ProtocolScheme === undefined ? {} : { ProtocolScheme: face.ProtocolScheme }),
    },
    Entrypoint: given.Entrypoint ?? [],
    WorkDir: given.WorkDir ?? '',
    User: { ...given.User },
    Network: { Type: given.Network?.Type ?? '' },
    Linux: {
      Capabilities: linux.Capabilities ?? null,
      AllowAllDevices: linux.AllowAllDevices ?? false,
      Devices: linux.Devices?.map((each) => ({ ...named(each), Path: each.Path ?? null })) ?? null,
    },
    PropagatedMount: given.PropagatedMount ?? '',
    IpcHost: given.IpcHost ?? false,
    PidHost: given.PidHost ?? false,
    Mounts:
      given.Mounts?.map((each) => ({
        ...named(each),
        Source: each.Source ?? null,
        Destination: each.Destination ?? '',
        Type: each.Type ?? '',
        Options: each.Options ?? null,
      })) ?? null,
    Env: given.Env?.map((each) => ({ ...named(each), Value: each.Value ?? null })) ?? null,
    Args: { ...named(args), Value: args.Value ?? null },
    ...(given.rootfs === undefined ? {} : { rootfs: { ...given.rootfs } }),
  };
}

function named({ Name = '', Description = '', Settable }: NamedDto): Named {
  return { Name, Description, Settable: Settable ?? null };
}

/** Returns the capability names, such as `volumedriver` for `docker.volumedriver/1.0`. */
export function capabilitiesOf({ Interface: { Types } }: PluginConfig): string[] {
  return Types.flatMap((type) => /^docker\.([^/]+)/.exec(type)?.[1]?.toLowerCase() ?? []);
}
