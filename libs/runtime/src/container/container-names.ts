/** The names of a node's containers. A name is reserved for one container from the moment it is requested. */
import { EnxameError, type ContainerId } from '#libs/model';
import { nameInUse } from './refusals.js';

const namePattern = /^[a-zA-Z0-9][a-zA-Z0-9_.-]+$/;
const nameLengthMax = 255;

export class ContainerNames {
  readonly #owners = new Map<string, ContainerId>();

  /** Throws when the name is not allowed or in use. */
  take(name: string, id: ContainerId): void {
    if (!namePattern.test(name) || name.length > nameLengthMax) {
      throw new EnxameError(
        'invalid-argument',
        `Invalid container name (${name}), only [a-zA-Z0-9][a-zA-Z0-9_.-] are allowed`,
      );
    }
    const owner = this.#owners.get(name);
    if (owner !== undefined) throw nameInUse(name, owner);
    this.#owners.set(name, id);
  }

  /** Registers the name of a container found on disk, without validating it. */
  adopt(name: string, id: ContainerId): void {
    this.#owners.set(name, id);
  }

  release(name: string): void {
    this.#owners.delete(name);
  }
}
