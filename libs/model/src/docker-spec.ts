/**
 * The specs a user declares, in the Docker Engine API's own field names and units: durations are nanoseconds,
 * memory is bytes, CPU is billionths of a core. A spec is the user's document: it is stored as it came, so that
 * a client that reads it, changes one field and sends it back loses nothing. Source: Engine API 1.52.
 */

export interface ServiceSpec {
  Name: string;
  Labels?: Record<string, string>;
  TaskTemplate: TaskSpec;
  Mode?: ServiceMode;
  UpdateConfig?: UpdateConfig;
  RollbackConfig?: UpdateConfig;
  EndpointSpec?: EndpointSpec;
  Networks?: NetworkAttachmentConfig[];
}

export interface ServiceMode {
  Replicated?: { Replicas?: number };
  Global?: Record<string, never>;
  ReplicatedJob?: { MaxConcurrent?: number; TotalCompletions?: number };
  GlobalJob?: Record<string, never>;
}

export function isJob(spec: Pick<ServiceSpec, 'Mode'>): boolean {
  return spec.Mode?.ReplicatedJob !== undefined || spec.Mode?.GlobalJob !== undefined;
}

/** True for a job with a name from `hookNameOf`. */
export const isHook = (spec: Pick<ServiceSpec, 'Name' | 'Mode'>): boolean =>
  isJob(spec) && hookName.test(spec.Name);
export const hookName = /-pre-start(-\d+)?$/;

export interface TaskSpec {
  ContainerSpec?: ContainerSpec;
  /** With the runtime `plugin`. */
  PluginSpec?: PluginSpec;
  Resources?: ResourceRequirements;
  RestartPolicy?: RestartPolicy;
  Placement?: Placement;
  Networks?: NetworkAttachmentConfig[];
  LogDriver?: { Name?: string; Options?: Record<string, string> };
  ForceUpdate?: number;
  Runtime?: string;
}

/** A plugin that each node installs. This is the only part of a spec with lower-case field names. */
export interface PluginSpec {
  /** Defaults to the name in `remote`. */
  name?: string;
  remote: string;
  /** The privileges granted to the plugin. */
  privileges?: { name: string; description?: string; value: string[] }[];
  disabled?: boolean;
  /** `NAME=value`. */
  env?: string[];
}

export interface ContainerSpec {
  Image: string;
  Labels?: Record<string, string>;
  Command?: string[];
  Args?: string[];
  Hostname?: string;
  Env?: string[];
  Dir?: string;
  User?: string;
  Groups?: string[];
  Privileges?: Privileges;
  TTY?: boolean;
  OpenStdin?: boolean;
  ReadOnly?: boolean;
  Mounts?: Mount[];
  StopSignal?: string;
  /** Nanoseconds. */
  StopGracePeriod?: number;
  Healthcheck?: HealthConfig;
  Hosts?: string[];
  DNSConfig?: { Nameservers?: string[]; Search?: string[]; Options?: string[] };
  Secrets?: SecretReference[];
  Configs?: ConfigReference[];
  OomScoreAdj?: number;
  Isolation?: string;
  Init?: boolean | null;
  Sysctls?: Record<string, string>;
  CapabilityAdd?: string[];
  CapabilityDrop?: string[];
  Ulimits?: Ulimit[];
}

export interface Privileges {
  /** For Windows; always null here. */
  CredentialSpec?: null;
  Seccomp?: { Mode?: 'default' | 'unconfined' | 'custom'; Profile?: string };
  AppArmor?: { Mode?: 'default' | 'disabled' };
  NoNewPrivileges?: boolean;
  SELinuxContext?: {
    Disable?: boolean;
    User?: string;
    Role?: string;
    Type?: string;
    Level?: string;
  } | null;
}

export interface Ulimit {
  Name: string;
  Soft: number;
  Hard: number;
}

/** The file in the container that holds a secret or config. */
export interface FileTarget {
  Name?: string;
  UID?: string;
  GID?: string;
  Mode?: number;
}

export interface SecretReference {
  SecretID?: string;
  SecretName?: string;
  File?: FileTarget;
}

export interface ConfigReference {
  ConfigID?: string;
  ConfigName?: string;
  File?: FileTarget;
}

/**
 * A secret or a config. The two have the same structure, and differ only in how they are shown and where they are
 * mounted.
 */
export interface PayloadSpec {
  Name: string;
  Labels?: Record<string, string>;
  /** Base64. */
  Data?: string;
  /** If set, the data is a template that is expanded for each task. */
  Templating?: { Name?: string; Options?: Record<string, string> };
}

export interface HealthConfig {
  /** `["NONE"]`, `["CMD", ...]`, `["CMD-SHELL", line]`; empty inherits the image's. */
  Test?: string[];
  Interval?: number;
  Timeout?: number;
  StartPeriod?: number;
  StartInterval?: number;
  Retries?: number;
}

export interface Mount {
  Target: string;
  Source?: string;
  Type: 'bind' | 'volume' | 'tmpfs' | 'npipe' | 'cluster' | 'image';
  ReadOnly?: boolean;
  Consistency?: string;
  BindOptions?: {
    Propagation?: string;
    NonRecursive?: boolean;
    CreateMountpoint?: boolean;
    ReadOnlyNonRecursive?: boolean;
    ReadOnlyForceRecursive?: boolean;
  };
  VolumeOptions?: {
    NoCopy?: boolean;
    Labels?: Record<string, string>;
    DriverConfig?: { Name?: string; Options?: Record<string, string> };
    Subpath?: string;
  };
  TmpfsOptions?: { SizeBytes?: number; Mode?: number; Options?: string[][] };
  ImageOptions?: { Subpath?: string };
}

export interface ResourceRequirements {
  Limits?: { NanoCPUs?: number; MemoryBytes?: number; Pids?: number };
  Reservations?: { NanoCPUs?: number; MemoryBytes?: number; GenericResources?: GenericResource[] };
  /** Swap on top of the memory limit; -1 is unlimited. */
  SwapBytes?: number;
  MemorySwappiness?: number;
}

/** Exactly one of the two fields is set. */
export interface GenericResource {
  DiscreteResourceSpec?: { Kind?: string; Value?: number };
  NamedResourceSpec?: { Kind?: string; Value?: string };
}

export interface RestartPolicy {
  Condition?: 'none' | 'on-failure' | 'any';
  Delay?: number;
  MaxAttempts?: number;
  Window?: number;
}

export interface Placement {
  Constraints?: string[];
  Preferences?: { Spread?: { SpreadDescriptor?: string } }[];
  MaxReplicas?: number;
  Platforms?: { OS?: string; Architecture?: string }[];
}

export interface UpdateConfig {
  Parallelism?: number;
  Delay?: number;
  FailureAction?: 'pause' | 'continue' | 'rollback';
  Monitor?: number;
  MaxFailureRatio?: number;
  Order?: 'stop-first' | 'start-first';
}

export interface EndpointSpec {
  Mode?: 'vip' | 'dnsrr';
  Ports?: PortConfig[];
}

export interface PortConfig {
  Name?: string;
  Protocol?: 'tcp' | 'udp' | 'sctp';
  TargetPort?: number;
  PublishedPort?: number;
  PublishMode?: 'ingress' | 'host';
}

/**
 * The ID and name of the network that stands for each node's own network namespace. It has no subnet and no addresses.
 */
export const hostNetwork = 'host';

/** The ID and name of each node's default network, which containers join if no network is specified. */
export const bridgeNetwork = 'bridge';

export interface NetworkAttachmentConfig {
  /** A network's id or name. */
  Target?: string;
  Aliases?: string[];
  DriverOpts?: Record<string, string>;
}

export interface NodeSpec {
  Name?: string;
  Labels?: Record<string, string>;
  Role: 'worker' | 'manager';
  Availability: 'active' | 'pause' | 'drain';
}

/** An external CA that signs node certificates. */
export interface ExternalCa {
  /** Only `cfssl` is supported. */
  Protocol: string;
  URL: string;
  Options?: Record<string, string>;
  /** The root certificate whose key the CA holds, as PEM. Empty means the cluster's current root. */
  CACert?: string;
}

export interface SwarmSpec {
  Name?: string;
  Labels?: Record<string, string>;
  Orchestration?: { TaskHistoryRetentionLimit?: number };
  Raft?: {
    SnapshotInterval?: number;
    KeepOldSnapshots?: number;
    LogEntriesForSlowFollowers?: number;
    ElectionTick?: number;
    HeartbeatTick?: number;
  };
  Dispatcher?: { HeartbeatPeriod?: number };
  CAConfig?: { NodeCertExpiry?: number; ExternalCAs?: ExternalCa[]; ForceRotate?: number };
  /**
   * `DataPath` controls the encryption of overlay traffic between nodes. If absent, only networks that request it are
   * encrypted.
   */
  EncryptionConfig?: { AutoLockManagers?: boolean; DataPath?: 'on' | 'off' | 'auto' };
  TaskDefaults?: { LogDriver?: { Name?: string; Options?: Record<string, string> } };
}

/** Whether each node creates its own instance of the network, independently of the other nodes. */
export function isNodeLocal({ Driver: driver = 'overlay' }: NetworkSpec): boolean {
  return driver !== 'overlay';
}

/** `docker network create --opt encrypted`, with or without a value. */
export function isEncrypted({
  Driver = 'overlay',
  Options,
}: Pick<NetworkSpec, 'Driver' | 'Options'>): boolean {
  const value = Options?.['encrypted'];
  return Driver === 'overlay' && value !== undefined && !['false', '0'].includes(value);
}

export interface NetworkSpec {
  Name: string;
  Labels?: Record<string, string>;
  Driver?: string;
  Internal?: boolean;
  Attachable?: boolean;
  Ingress?: boolean;
  EnableIPv6?: boolean;
  ConfigFrom?: { Network: string };
  Options?: Record<string, string>;
  IPAM?: { Driver?: string; Config?: IpamConfig[]; Options?: Record<string, string> };
}

/** One subnet of a network. */
export interface IpamConfig {
  Subnet?: string;
  IPRange?: string;
  Gateway?: string;
  AuxiliaryAddresses?: Record<string, string>;
}
