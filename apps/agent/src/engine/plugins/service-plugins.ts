/** Plugins that services of the cluster install on this node. */
import { familiarString, parseReference, withDefaultTag } from '#libs/images';
import { EnxameError, type PluginSpec, type RegistryAuth, type ServiceId } from '#libs/model';
import type { PluginRecord } from './plugin-disk.js';
import type { Plugins } from './plugins.js';

/** The same timeout that Docker uses for the plugins of services. */
const answerSeconds = 30;

export class ServicePlugins {
  readonly #plugins: Plugins;

  constructor(plugins: Plugins) {
    this.#plugins = plugins;
  }

  #find(serviceId: ServiceId): PluginRecord | undefined {
    return this.#plugins.list().find((record) => record.serviceId === serviceId);
  }

  /** Installs or upgrades the service's plugin to match `spec`, but does not enable it. */
  async install(
    serviceId: ServiceId,
    spec: PluginSpec,
    { auth, signal }: { auth: RegistryAuth | undefined; signal: AbortSignal },
  ): Promise<void> {
    const reference = withDefaultTag(parseReference(spec.remote));
    const local = withDefaultTag(parseReference(spec.name ?? spec.remote));
    const name = familiarString(local);
    const granted = (spec.privileges ?? []).map(({ name: Name, value: Value }) => ({ Name, Value }));
    const call = { reference, auth, signal, progress: () => undefined };
    const before = this.#find(serviceId);
    if (before !== undefined && before.name !== name) await this.#plugins.remove(before.id, true);
    const there = this.#plugins.list().find((record) => record.name === name);
    if (there === undefined) await this.#plugins.pull(call, local, granted, serviceId);
    else if (there.serviceId !== serviceId)
      throw new EnxameError('conflict', `plugin already exists: ${name}`);
    else {
      if (there.isEnabled) await this.#plugins.disable(there.id, true);
      await this.#plugins.upgrade(there.id, call, granted);
    }
    await this.#plugins.giveEnvironment(name, spec.env ?? []);
  }

  async enable(serviceId: ServiceId, isWanted: boolean): Promise<void> {
    const record = this.#find(serviceId);
    if (record === undefined)
      throw new EnxameError(
        'not-found',
        'the plugin that the service installed no longer exists on this node',
      );
    if (record.isEnabled === isWanted) return;
    if (isWanted) await this.#plugins.enable(record.id, answerSeconds);
    else await this.#plugins.disable(record.id, false);
  }

  /** Undefined if the service no longer has a plugin on this node. */
  isEnabled(serviceId: ServiceId): boolean | undefined {
    return this.#find(serviceId)?.isEnabled;
  }

  /** Removes the plugins of all other services. */
  async keepOnly(services: ReadonlySet<ServiceId>): Promise<void> {
    for (const { id, serviceId } of this.#plugins.list())
      if (serviceId !== undefined && !services.has(serviceId)) await this.#plugins.remove(id, true);
  }

  watch(listener: () => void): () => void {
    return this.#plugins.watch(listener);
  }
}
