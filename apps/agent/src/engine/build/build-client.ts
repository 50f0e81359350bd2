/** The requests that a build makes to its client: for credentials, secrets, SSH agents and contexts. */
import type { RegistryAuth, SourceTree } from '#libs/images';
import type { Duplex } from 'node:stream';

/** The files of a build context. */
export interface BuildContext {
  /** Returns a tree that includes the files that match the path, if there are any. */
  holding(path: string): Promise<SourceTree>;
}

export interface BuildClient {
  /** Credentials for a registry, by its domain. */
  credentials(domain: string): Promise<RegistryAuth | undefined>;
  /** True if this kind of client cannot provide secrets or SSH agents. */
  hasNone?: boolean;
  /** Undefined if the client has no secret with this ID. */
  secret(id: string): Promise<Buffer | undefined>;
  /**
   * Returns a function that connects to the client's SSH agent with this ID. Undefined if the client forwards no such
   * agent.
   */
  sshAgent(id: string): Promise<(() => Duplex) | undefined>;
  /**
   * Returns a named context, which replaces a stage or an image. It is either another image's name or a set of files.
   */
  namedContext(name: string): Promise<{ image: string } | { files: BuildContext } | undefined>;
}

/** A client of the classic builder. It has no session, so it provides only the credentials in its request. */
export function classicClient(credentials: ReadonlyMap<string, RegistryAuth>): BuildClient {
  return {
    hasNone: true,
    credentials: async (domain) => credentials.get(domain),
    secret: async () => undefined,
    sshAgent: async () => undefined,
    namedContext: async () => undefined,
  };
}
