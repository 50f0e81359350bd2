/**
 * The body of `POST /services/create` and `/services/{id}/update`: each field's type, range and allowed values. Rules
 * that involve several fields are in service-rules.ts. Docker fields that this version does not support are declared
 * too, so that they are rejected by name instead of ignored.
 */
import { Type } from 'class-transformer';
import {
  Allow,
  IsArray,
  IsIn,
  IsNumber,
  IsObject,
  IsOptional,
  IsString,
  Max,
  Min,
  ValidateNested,
} from 'class-validator';
import {
  OptionalInteger,
  OptionalMap,
  OptionalString,
  OptionalStrings,
  OptionalWord,
} from '../../api/edge/rules.js';
import { ContainerSpecDto } from './container-spec.dto.js';

const updateOrders = ['stop-first', 'start-first', ''];

export class NetworkAttachmentDto {
  @OptionalString() Target?: string;
  @OptionalStrings() Aliases?: string[];
  @OptionalMap() DriverOpts?: Record<string, string>;
}

class LimitsDto {
  @OptionalInteger() NanoCPUs?: number;
  @OptionalInteger() MemoryBytes?: number;
  /** Both -1 and 0 mean unlimited. */
  @OptionalInteger(-1) Pids?: number;
}

class DiscreteResourceDto {
  @OptionalString() Kind?: string;
  @OptionalInteger() Value?: number;
}

class NamedResourceDto {
  @OptionalString() Kind?: string;
  @OptionalString() Value?: string;
}

class GenericResourceDto {
  @IsOptional()
  @IsObject()
  @ValidateNested()
  @Type(() => DiscreteResourceDto)
  DiscreteResourceSpec?: DiscreteResourceDto;
  @IsOptional()
  @IsObject()
  @ValidateNested()
  @Type(() => NamedResourceDto)
  NamedResourceSpec?: NamedResourceDto;
}

class ReservationsDto {
  @OptionalInteger() NanoCPUs?: number;
  @OptionalInteger() MemoryBytes?: number;
  @IsOptional()
  @IsArray()
  @ValidateNested({ each: true })
  @Type(() => GenericResourceDto)
  GenericResources?: GenericResourceDto[];
}

class ResourcesDto {
  @IsOptional() @IsObject() @ValidateNested() @Type(() => LimitsDto) Limits?: LimitsDto;
  @IsOptional() @IsObject() @ValidateNested() @Type(() => ReservationsDto) Reservations?: ReservationsDto;
  @OptionalInteger(-1) SwapBytes?: number;
  @OptionalInteger(-1) MemorySwappiness?: number;
}

class RestartPolicyDto {
  @IsOptional() @IsIn(['none', 'on-failure', 'any', '']) Condition?: string;
  @OptionalInteger() Delay?: number;
  @OptionalInteger() MaxAttempts?: number;
  @OptionalInteger() Window?: number;
}

class SpreadDto {
  @OptionalString() SpreadDescriptor?: string;
}

class PreferenceDto {
  @IsOptional() @IsObject() @ValidateNested() @Type(() => SpreadDto) Spread?: SpreadDto;
}

class PlatformDto {
  @OptionalString() OS?: string;
  @OptionalString() Architecture?: string;
}

class PlacementDto {
  @OptionalStrings() Constraints?: string[];
  @IsOptional()
  @IsArray()
  @ValidateNested({ each: true })
  @Type(() => PreferenceDto)
  Preferences?: PreferenceDto[];
  @OptionalInteger() MaxReplicas?: number;
  @IsOptional() @IsArray() @ValidateNested({ each: true }) @Type(() => PlatformDto) Platforms?: PlatformDto[];
}

class LogDriverDto {
  @OptionalString() Name?: string;
  @OptionalMap() Options?: Record<string, string>;
}

export class TaskSpecDto {
  @IsOptional() @IsObject() @ValidateNested() @Type(() => ContainerSpecDto) ContainerSpec?: ContainerSpecDto;
  @Allow() PluginSpec?: unknown;
  @Allow() NetworkAttachmentSpec?: unknown;
  @IsOptional() @IsObject() @ValidateNested() @Type(() => ResourcesDto) Resources?: ResourcesDto;
  @IsOptional() @IsObject() @ValidateNested() @Type(() => RestartPolicyDto) RestartPolicy?: RestartPolicyDto;
  @IsOptional() @IsObject() @ValidateNested() @Type(() => PlacementDto) Placement?: PlacementDto;
  @IsOptional()
  @IsArray()
  @ValidateNested({ each: true })
  @Type(() => NetworkAttachmentDto)
  Networks?: NetworkAttachmentDto[];
  @IsOptional() @IsObject() @ValidateNested() @Type(() => LogDriverDto) LogDriver?: LogDriverDto;
  /** Some clients send a timestamp here, which can exceed JavaScript's safe integer range. */
  @OptionalInteger(0, 2 ** 64 - 2048) ForceUpdate?: number;
  @OptionalString() Runtime?: string;
}

/** A higher count for one service is assumed to be a typo. */
export const replicasMax = 50_000;

class ReplicatedDto {
  @OptionalInteger(0, replicasMax) Replicas?: number;
}

class ReplicatedJobDto {
  @OptionalInteger(0, replicasMax) MaxConcurrent?: number;
  @OptionalInteger(0, replicasMax) TotalCompletions?: number;
}

class ModeDto {
  @IsOptional() @IsObject() @ValidateNested() @Type(() => ReplicatedDto) Replicated?: ReplicatedDto;
  @IsOptional() @IsObject() Global?: object;
  @IsOptional()
  @IsObject()
  @ValidateNested()
  @Type(() => ReplicatedJobDto)
  ReplicatedJob?: ReplicatedJobDto;
  @IsOptional() @IsObject() GlobalJob?: object;
}

class UpdateConfigDto {
  @OptionalInteger() Parallelism?: number;
  @OptionalInteger() Delay?: number;
  @IsOptional() @IsIn(['pause', 'continue', 'rollback', '']) FailureAction?: string;
  @OptionalInteger() Monitor?: number;
  @IsOptional() @IsNumber() @Min(0) @Max(1) MaxFailureRatio?: number;
  @IsOptional() @IsIn(updateOrders) Order?: string;
}

class PortDto {
  @OptionalString() Name?: string;
  @OptionalWord(['tcp', 'udp', 'sctp']) Protocol?: string;
  @OptionalInteger(1, 65_535) TargetPort?: number;
  @OptionalInteger(0, 65_535) PublishedPort?: number;
  @OptionalWord(['ingress', 'host']) PublishMode?: string;
}

class EndpointDto {
  @IsOptional() @IsIn(['vip', 'dnsrr', '']) Mode?: string;
  @IsOptional() @IsArray() @ValidateNested({ each: true }) @Type(() => PortDto) Ports?: PortDto[];
}

export class ServiceSpecDto {
  @IsOptional() @IsString() Name?: string;
  @OptionalMap() Labels?: Record<string, string>;
  @IsObject() @ValidateNested() @Type(() => TaskSpecDto) TaskTemplate!: TaskSpecDto;
  @IsOptional() @IsObject() @ValidateNested() @Type(() => ModeDto) Mode?: ModeDto;
  @IsOptional() @IsObject() @ValidateNested() @Type(() => UpdateConfigDto) UpdateConfig?: UpdateConfigDto;
  /** A failed rollback cannot be rolled back, so the failure action `rollback` means `pause` here. */
  @IsOptional() @IsObject() @ValidateNested() @Type(() => UpdateConfigDto) RollbackConfig?: UpdateConfigDto;
  @IsOptional() @IsObject() @ValidateNested() @Type(() => EndpointDto) EndpointSpec?: EndpointDto;
  @IsOptional()
  @IsArray()
  @ValidateNested({ each: true })
  @Type(() => NetworkAttachmentDto)
  Networks?: NetworkAttachmentDto[];
}
