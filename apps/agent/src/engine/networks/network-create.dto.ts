/** The fields of `POST /networks/create` that apply to a local network. */
import 'reflect-metadata';
import { OptionalTexts } from '#libs/docker-api';
import { EnxameError, invalidArgument } from '#libs/model';
import { Type } from 'class-transformer';
import { IsArray, IsBoolean, IsObject, IsOptional, IsString, ValidateNested } from 'class-validator';
import { isIpv6Config } from '#libs/network';

const localDrivers: readonly string[] = ['bridge', 'macvlan', 'ipvlan'];

class IpamConfigDto {
  @IsOptional() @IsString() Subnet?: string;
  @IsOptional() @IsString() IPRange?: string;
  @IsOptional() @IsString() Gateway?: string;
  @OptionalTexts() AuxiliaryAddresses?: Record<string, string> | null;
}

class IpamDto {
  @IsOptional() @IsString() Driver?: string;
  @IsOptional()
  @IsArray()
  @ValidateNested({ each: true })
  @Type(() => IpamConfigDto)
  Config?: IpamConfigDto[];
  @OptionalTexts() Options?: Record<string, string> | null;
}

export class LocalNetworkCreateDto {
  @IsString() Name!: string;
  @IsOptional() @IsString() Driver?: string;
  @IsOptional() @IsString() Scope?: string;
  @IsOptional() @IsBoolean() Internal?: boolean;
  @IsOptional() @IsBoolean() Attachable?: boolean;
  @IsOptional() @IsBoolean() Ingress?: boolean;
  @IsOptional() @IsBoolean() ConfigOnly?: boolean;
  @IsOptional() @IsObject() ConfigFrom?: { Network?: string } | null;
  @IsOptional() @IsObject() @ValidateNested() @Type(() => IpamDto) IPAM?: IpamDto | null;
  @IsOptional() @IsBoolean() EnableIPv4?: boolean;
  @IsOptional() @IsBoolean() EnableIPv6?: boolean;
  @OptionalTexts() Options?: Record<string, string> | null;
  @OptionalTexts() Labels?: Record<string, string> | null;
}

/** Returns whether the body asks for a local network rather than a cluster network. */
export function isLocalRequest(body: { Driver?: unknown; Scope?: unknown }): boolean {
  return body.Scope !== 'swarm' && body.Driver !== 'overlay';
}

/** Any driver that is not built in is a plugin. */
export function isPluginDriver(driver: string | undefined): driver is string {
  return driver !== undefined && driver !== '' && !localDrivers.includes(driver);
}

/** Throws an error that names any unsupported setting. Addresses and options are checked where they are parsed. */
export function checkLocalRequest(body: LocalNetworkCreateDto): void {
  // Docker accepts any name that is not blank.
  if (body.Name.trim() === '')
    throw invalidArgument(`invalid name: ${JSON.stringify(body.Name)}: name is empty`);
  const driver = body.Driver || 'bridge';
  if (driver === 'host' || driver === 'null')
    throw new EnxameError('forbidden', `only one instance of "${driver}" network is allowed`);
  if (body.Ingress === true) throw invalidArgument('Ingress network can only be global scoped');
  const { Driver: ipam, Config: configs = [] } = body.IPAM ?? {};
  if (ipam === 'null')
    throw invalidArgument(
      'ipv4 pool is empty: the null IPAM driver provides no addresses. For a network without IPv4, use --ipv4=false instead of --ipam-driver null',
    );
  if (ipam && ipam !== 'default' && !isPluginDriver(driver))
    throw missing(`using the IPAM driver ${ipam} on a ${driver} network`);
  const ipv6Count = configs.filter(isIpv6Config).length;
  if (ipv6Count <= 1 && configs.length - ipv6Count <= 1) return;
  if (driver === 'bridge')
    throw new EnxameError('forbidden', "bridge driver doesn't support multiple subnets");
  if (isPluginDriver(driver)) throw missing(`using more than one IPv4 or IPv6 subnet on a ${driver} network`);
}

function missing(what: string): EnxameError {
  return new EnxameError('not-implemented', `${what} is not available in this version`);
}
