/**
 * A project converted to the cluster's specs. The specs refer to networks, secrets and configs by name, and images are
 * not pinned yet.
 */
import { stackLabel, type NetworkSpec, type PayloadSpec, type ServiceSpec } from '#libs/model';
import type { Position, Warning } from '../contract.js';

export { stackLabel };
export { imageLabel } from '#libs/model';

export type PayloadKind = 'secret' | 'config';
export type ResourceKind = PayloadKind | 'network';

export interface Stack {
  name: string;
  /** Every service comes after those it waits for. */
  services: StackService[];
  networks: StackNetwork[];
  payloads: StackPayload[];
  /** External resources, which must already exist. */
  externals: { kind: ResourceKind; name: string; at: Position }[];
  /** Services of inactive profiles and their hooks: not deployed, and not pruned either. */
  inactive: string[];
  /** Data directories of the project that `--binds-as-volumes` has replaced. `path` is absolute, and `shown` is for messages. */
  dataDirectories: { volume: string; path: string; shown: string; user: string | undefined }[];
  warnings: Warning[];
}

export interface StackService {
  /** The service's name within the stack. */
  key: string;
  at: Position;
  spec: ServiceSpec;
  /**
   * The service is created or updated once these services are ready. If a required one fails, this service is left
   * unchanged.
   */
  after: { key: string; isRequired: boolean }[];
  /** Undefined if the image comes from a registry or a node. */
  build?: Build;
}

export interface StackNetwork {
  at: Position;
  spec: NetworkSpec;
}

export interface StackPayload {
  kind: PayloadKind;
  at: Position;
  /** The key in the Compose file, or the path of a bound file. */
  title: string;
  spec: PayloadSpec & { Data: string };
}

export interface Build {
  at: Position;
  /** The build context as shown in messages, such as `./web`. */
  title: string;
  /** An absolute path, or a URL that the node fetches. */
  context: string;
  isRemote: boolean;
  /** Relative to the context. */
  dockerfile: string;
  dockerfileText?: string;
  /** Additional tags for the image. */
  tags: string[];
  /** Query parameters of `POST /build`. */
  options: Record<string, string>;
}
