/**
 * A project converted to the cluster's specs. The specs refer to networks, secrets and configs by name, and images are
 * not pinned yet.
 */
import {
  stackLabel,
  type NetworkSpec,
  type PayloadSpec,
  type PortConfig,
  type ServiceSpec,
} from '#libs/model';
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
  /** The secrets that variables contain, as they stand there. Nothing may print them. */
  secretValues: string[];
  warnings: Warning[];
}

/** A program on the user's machine that prints a secret. */
export interface SecretCommand {
  /** The secret's key. */
  key: string;
  at: Position;
  argv: string[];
  directory: string;
}

export type OutputOf = (command: SecretCommand) => Uint8Array;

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
  /** The ports of `spec` that the file gives no address, so that everybody could reach them. */
  openPorts?: OpenPort[];
  /** The values that lack a variable. */
  blanks?: Blank[];
}

export interface OpenPort {
  at: Position;
  port: PortConfig;
  /** A variable in the entry that is not set. It may have been the address. */
  unset?: string | undefined;
}

export interface Blank {
  at: Position;
  /** The variable that is not set. */
  unset: string;
  /** As in the plan's differences, such as `env DATABASE_URL`. */
  field: string;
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
  /** A variable of its content that is not set. */
  unset?: string | undefined;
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
