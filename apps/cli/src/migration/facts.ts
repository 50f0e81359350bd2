/** Facts about dockerd and Enxame that `enxame migrate` plans with, under Docker's field names. */

export interface ServiceSpec {
  Name: string;
  Labels?: Record<string, string>;
  Mode?: { Replicated?: { Replicas?: number }; Global?: object; ReplicatedJob?: object; GlobalJob?: object };
  TaskTemplate: {
    ContainerSpec?: {
      Image: string;
      StopGracePeriod?: number;
      Mounts?: { Type?: string; Source?: string }[];
      Secrets?: { SecretID: string; SecretName: string }[];
      Configs?: { ConfigID: string; ConfigName: string }[];
    };
    Networks?: { Target: string }[];
    Placement?: { Constraints?: string[] };
  };
  /** Older clients put the networks here instead of in `TaskTemplate`. */
  Networks?: { Target: string }[];
  EndpointSpec?: { Ports?: object[] };
}

export interface Service {
  ID: string;
  Version: { Index: number };
  Spec: ServiceSpec;
}

/** A secret or a config. */
export interface Payload {
  ID: string;
  Spec: { Name: string; Labels?: Record<string, string>; Data?: string; Templating?: object };
}

export interface Image {
  Id: string;
  RepoTags: string[] | null;
  RepoDigests: string[] | null;
  Size: number;
}

export interface Volume {
  Name: string;
  Driver: string;
  Mountpoint: string;
  Options: Record<string, string> | null;
  Labels: Record<string, string> | null;
}

export interface Network {
  Id: string;
  Name: string;
  Driver: string;
  Scope: string;
  Internal: boolean;
  Attachable: boolean;
  Ingress: boolean;
  EnableIPv6: boolean;
  ConfigOnly: boolean;
  ConfigFrom?: { Network: string };
  IPAM: object;
  Options: Record<string, string> | null;
  Labels: Record<string, string> | null;
}

/** As `docker inspect` shows it. */
export interface Container {
  Id: string;
  Name: string;
  Created: string;
  Image: string;
  State: { Running: boolean; Pid: number };
  Config: {
    Hostname: string;
    Image: string;
    Labels: Record<string, string> | null;
    StopTimeout?: number;
    [field: string]: unknown;
  };
  HostConfig: {
    NetworkMode: string;
    RestartPolicy: RestartPolicy;
    Binds: string[] | null;
    Mounts?: { Type: string; Source?: string; Target: string }[];
    PidMode?: string;
    IpcMode?: string;
    Runtime?: string;
    [field: string]: unknown;
  };
  Mounts: { Type: string; Name?: string; Source: string; Destination: string; RW: boolean }[];
  NetworkSettings: { Networks: Record<string, Endpoint> };
}

export interface RestartPolicy {
  Name: string;
  MaximumRetryCount: number;
}

export interface Endpoint {
  IPAMConfig?: object | null;
  Links?: string[] | null;
  Aliases?: string[] | null;
  DriverOpts?: Record<string, string> | null;
}

export interface OldEngine {
  version: string;
  /** Undefined if dockerd is not in a Swarm. */
  swarm?: { nodeId: string; isManager: boolean; nodes: number; labels: Record<string, string> };
  /** Whether dockerd remaps user IDs, so that file owners on disk differ from those in containers. */
  mapsUsers: boolean;
  images: Image[];
  volumes: Volume[];
  volumeBytes: Record<string, number>;
  /** The total size of all image layers, counting shared layers once. */
  layerBytes: number;
  networks: Network[];
  configs: Payload[];
  secrets: Payload[];
  services: Service[];
  containers: Container[];
}

/** The state of the Enxame node, with the names of the objects that it already has. */
export interface NewEngine {
  clusterState: string;
  isManager: boolean;
  nodes: number;
  freeBytes: number;
  taken: Record<Kind, string[]>;
}

export const kinds = ['volumes', 'networks', 'configs', 'secrets', 'services', 'containers'] as const;
export type Kind = (typeof kinds)[number];
