/** The body of `POST /swarm/update`. */
import { Type } from 'class-transformer';
import {
  Allow,
  IsArray,
  IsBoolean,
  IsIn,
  IsObject,
  IsOptional,
  IsString,
  Min,
  ValidateIf,
  ValidateNested,
  IsInt,
} from 'class-validator';
import { trafficEncryptions, type TrafficEncryption } from '#libs/model';
import { OptionalInteger, OptionalMap, OptionalString } from '../../api/edge/rules.js';

const certificateLifeMin = 3_600_000_000_000;

class OrchestrationDto {
  @OptionalInteger() TaskHistoryRetentionLimit?: number;
}

class RaftDto {
  @OptionalInteger() SnapshotInterval?: number;
  @OptionalInteger() KeepOldSnapshots?: number;
  @OptionalInteger() LogEntriesForSlowFollowers?: number;
  @OptionalInteger() ElectionTick?: number;
  @OptionalInteger() HeartbeatTick?: number;
}

class DispatcherDto {
  @OptionalInteger() HeartbeatPeriod?: number;
}

class ExternalCaDto {
  @IsString() Protocol!: string;
  @IsString() URL!: string;
  @OptionalMap() Options?: Record<string, string>;
  @OptionalString() CACert?: string;
}

class CaConfigDto {
  /** 0 keeps the current value. */
  @ValidateIf((config: CaConfigDto) => (config.NodeCertExpiry ?? 0) !== 0)
  @IsInt()
  @Min(certificateLifeMin, { message: 'minimum certificate expiry time is: 1h0m0s' })
  NodeCertExpiry?: number;
  @IsOptional()
  @IsArray()
  @ValidateNested({ each: true })
  @Type(() => ExternalCaDto)
  ExternalCAs?: ExternalCaDto[];
  @OptionalString() SigningCACert?: string;
  @OptionalString() SigningCAKey?: string;
  @OptionalInteger() ForceRotate?: number;
}

class EncryptionDto {
  @IsOptional() @IsBoolean() AutoLockManagers?: boolean;
  @IsOptional()
  @IsIn(trafficEncryptions, { message: 'must be on, off or auto' })
  DataPath?: TrafficEncryption;
}

class LogDriverDto {
  @OptionalString() Name?: string;
  @OptionalMap() Options?: Record<string, string>;
}

class TaskDefaultsDto {
  @IsOptional() @IsObject() @ValidateNested() @Type(() => LogDriverDto) LogDriver?: LogDriverDto;
}

export class SwarmSpecDto {
  @OptionalString() Name?: string;
  @OptionalMap() Labels?: Record<string, string>;
  @IsOptional() @IsObject() @ValidateNested() @Type(() => OrchestrationDto) Orchestration?: OrchestrationDto;
  @IsOptional() @IsObject() @ValidateNested() @Type(() => RaftDto) Raft?: RaftDto;
  @IsOptional() @IsObject() @ValidateNested() @Type(() => DispatcherDto) Dispatcher?: DispatcherDto;
  @IsOptional() @IsObject() @ValidateNested() @Type(() => CaConfigDto) CAConfig?: CaConfigDto;
  @IsOptional() @IsObject() @ValidateNested() @Type(() => EncryptionDto) EncryptionConfig?: EncryptionDto;
  @IsOptional() @IsObject() @ValidateNested() @Type(() => TaskDefaultsDto) TaskDefaults?: TaskDefaultsDto;
  @Allow() JoinTokens?: unknown;
}
