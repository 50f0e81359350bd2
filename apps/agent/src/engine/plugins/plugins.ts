/**
 * The plugins that this node runs itself. Implements `docker plugin`, and lets the rest of the agent find them by name.
 */
import {
  canonicalString,
  familiarString,
  parseReference,
  type ImageStore,
  type ImageWork,
  type Reference,
} from '#libs/images';
import { Turns } from '#libs/concurrency';
import { EnxameError, type ServiceId } from '#libs/model';
import type { ContainerRuntime, ManagedPlugin, NodePlugins } from '#libs/runtime';
import { randomBytes } from 'node:crypto';
import type { Notify } from '../events/notices.js';
import { capabilitiesOf, type PluginConfig } from './plugin-config.js';
import {
  createContent,
  pullContent,
  pushContent,
  remoteConfig,
  type PluginContent,
  type RegistryCall,
} from './plugin-content.js';
import { PluginDisk, type PluginRecord } from './plugin-disk.js';
import { PluginRunner } from './plugin-runner.js';
import { PluginTable } from './plugin-table.js';
import { checkGranted, privilegesOf, type PluginPrivilege } from './privileges.js';
import { carriedSettings, changedSettings, initialSettings, withEnvironment } from './settings.js';

export interface PluginsOptions {
  runtime: ContainerRuntime;
  /** The lookup through which the rest of the agent finds a plugin by name. */
  found: NodePlugins['managed'];
  images: ImageStore;
  stateDir: string;
  /** Whether something of this node needs the plugin of this name: a volume, a network, a container's log. */
  isUsed(name: string): boolean;
  notify: Notify;
  nowMs(): number;
  log(error: unknown, what: string): void;
}

type Pull = RegistryCall & { progress: Parameters<typeof pullContent>[1]['progress'] };

/** The pause between attempts to start an enabled plugin. */
const startPauseMs = 5_000;

export class Plugins {
  readonly #options: PluginsOptions;
  readonly #disk: PluginDisk;
  readonly #runner: PluginRunner;
  readonly #records = new PluginTable();
  /** Keeps each plugin's blobs in the image store, so that it can be pushed. */
  readonly #contents = new Map<string, ImageWork>();
  readonly #turns = new Map<string, Turns>();
  readonly #namesBeingMade = new Set<string>();
  readonly #listeners = new Set<() => void>();
  /** By plugin ID: its first start since the agent started. Only callers that need that plugin wait for it. */
  readonly #starts = new Map<string, Promise<void>>();
  #isClosed = false;

  constructor(options: PluginsOptions) {
    this.#options = options;
    this.#disk = new PluginDisk(options.stateDir);
    this.#runner = new PluginRunner({ ...options, disk: this.#disk });
  }

  /** Call it before the image store starts, which would otherwise remove the plugins' blobs as unused. */
  load(): void {
    for (const record of this.#disk.load((error, what) => this.#options.log(error, what))) {
      this.#records.put(record);
      this.#hold(record, this.#options.images.work());
    }
    this.#options.found.lookIn({
      find: (reference) => this.#managed(reference),
      namesFor: (capability) => this.namesFor(capability),
    });
  }

  #hold({ id, manifest, blobs }: PluginRecord, work: ImageWork): void {
    work.keepBlobs([manifest, ...blobs]);
    this.#contents.set(id, work);
  }

  /** Starts the enabled plugins that are not running, without waiting for them. */
  async start(): Promise<void> {
    const enabled = this.list().filter(({ isEnabled }) => isEnabled);
    await this.#runner.removeOthers(new Set(enabled.map(({ id }) => id)));
    await this.#disk.sweep(this.list());
    for (const { id } of enabled)
      this.#starts.set(
        id,
        this.#startAgain(id).finally(() => this.#starts.delete(id)),
      );
  }

  /**
   * Retries until the plugin starts, because a file system or socket that it needs may appear after the agent has
   * started.
   */
  async #startAgain(id: string): Promise<void> {
    if (this.#isClosed || this.#records.named(id) === undefined) return;
    try {
      await this.#inTurn(id, async (record) => {
        if (record.isEnabled && !this.#runner.isRunning(record)) await this.#runner.start(record);
      });
    } catch (error) {
      this.#options.log(error, `cannot start plugin ${id}`);
      setTimeout(() => void this.#startAgain(id), startPauseMs).unref();
    }
  }

  /** Stops retrying failed starts, and leaves the plugins running. */
  close(): void {
    this.#isClosed = true;
  }

  /** Called at node shutdown, after the containers have exited. Enabled plugins start again with the node. */
  async stopAll(): Promise<void> {
    const enabled = this.list().filter(({ isEnabled }) => isEnabled);
    await Promise.all(enabled.map((record) => this.#runner.stop(record)));
  }

  list(): PluginRecord[] {
    return this.#records.list();
  }

  find(reference: string): PluginRecord {
    return this.#records.find(reference);
  }

  /** Returns the names of the enabled plugins that have the capability. */
  namesFor(capability: string): string[] {
    const able = this.list().filter(({ config }) => capabilitiesOf(config).includes(capability));
    return able.filter(({ isEnabled }) => isEnabled).map(({ name }) => name);
  }

  #managed(reference: string): ManagedPlugin | undefined {
    const record = this.#records.named(reference);
    if (record === undefined) return undefined;
    const { name, isEnabled, config, answerMsMax } = record;
    const started = this.#starts.get(record.id);
    return {
      name,
      isEnabled,
      capabilities: capabilitiesOf(config),
      socketPath: this.#runner.socketOf(record),
      ...(answerMsMax === undefined ? {} : { answerMsMax }),
      ...(started === undefined ? {} : { started }),
      pathOnNode: (path) => this.#runner.pathOnNode(record, path),
    };
  }

  async privileges(call: RegistryCall): Promise<PluginPrivilege[]> {
    return privilegesOf(await remoteConfig(this.#options.images, call));
  }

  async create(reference: Reference, archive: AsyncIterable<Buffer>): Promise<void> {
    const record = await this.#add(reference, familiarString(reference), (work) =>
      createContent(work, archive),
    );
    this.#tell('create', record.id, record.name);
  }

  /** `granted` lists the privileges that the user has accepted. */
  async pull(call: Pull, name: Reference, granted: unknown, serviceId?: ServiceId): Promise<void> {
    const bring = (work: ImageWork): Promise<PluginContent> =>
      pullContent({ ...this.#options, work }, call, (config) => checkGranted(config, granted));
    await this.#add(name, canonicalString(call.reference), bring, serviceId);
    this.#tell('pull', familiarString(call.reference), familiarString(name));
  }

  async #add(
    given: Reference,
    from: string,
    bring: (work: ImageWork) => Promise<PluginContent>,
    serviceId?: ServiceId,
  ): Promise<PluginRecord> {
    const name = familiarString(given);
    if (this.#records.named(name) !== undefined || this.#namesBeingMade.has(name))
      throw new EnxameError('conflict', `plugin ${name} already exists`);
    this.#namesBeingMade.add(name);
    const work = this.#options.images.work();
    try {
      const { layers, ...content } = await bring(work);
      const record: PluginRecord = {
        format: 1,
        id: randomBytes(32).toString('hex'),
        name,
        reference: from,
        isEnabled: false,
        settings: initialSettings(content.config),
        root: newRoot(),
        ...(serviceId === undefined ? {} : { serviceId }),
        ...content,
      };
      await this.#disk.add(record, (folder) => work.unpackRoot(folder, layers));
      this.#records.put(record);
      this.#hold(record, work);
      return record;
    } catch (error) {
      await work.end();
      throw error;
    } finally {
      this.#namesBeingMade.delete(name);
    }
  }

  async upgrade(name: string, call: Pull, granted: unknown): Promise<void> {
    await this.#inTurn(name, async (before) => {
      if (before.isEnabled)
        throw refusal(`plugin must be disabled before upgrading: plugin ${before.name} is enabled`);
      const work = this.#options.images.work();
      try {
        const accept = (config: PluginConfig): void => checkGranted(config, granted);
        const { layers, ...content } = await pullContent({ ...this.#options, work }, call, accept);
        const record: PluginRecord = {
          ...before,
          ...content,
          reference: canonicalString(call.reference),
          settings: carriedSettings(content.config, before.settings),
          root: newRoot(),
        };
        await this.#disk.upgrade(record, (folder) => work.unpackRoot(folder, layers));
        const old = this.#contents.get(before.id);
        this.#records.put(record);
        this.#hold(record, work);
        await old?.end();
      } catch (error) {
        if (this.#contents.get(before.id) !== work) await work.end();
        throw error;
      }
      this.#tell('pull', familiarString(call.reference), before.name);
    });
  }

  async push(reference: string, call: Omit<Pull, 'reference'>): Promise<void> {
    const record = this.find(reference);
    const work = this.#options.images.work();
    work.keepBlobs([record.manifest, ...record.blobs]);
    try {
      const named = parseReference(record.name);
      await pushContent({ ...this.#options, work }, { ...call, reference: named }, record);
    } finally {
      await work.end();
    }
  }

  async set(reference: string, changes: readonly string[]): Promise<void> {
    await this.#inTurn(reference, async (record) => {
      if (record.isEnabled) throw refusal('cannot set on an active plugin, disable plugin before setting');
      await this.#save({ ...record, settings: changedSettings(record.config, record.settings, changes) });
    });
  }

  /** Sets environment variables. The plugin must be disabled. */
  async giveEnvironment(reference: string, env: readonly string[]): Promise<void> {
    if (env.length === 0) return;
    await this.#inTurn(reference, (record) =>
      this.#save({ ...record, settings: withEnvironment(record.settings, env) }),
    );
  }

  /** `answerSeconds` is the timeout for calls to the plugin. 0 means the default. */
  async enable(reference: string, answerSeconds: number): Promise<void> {
    await this.#inTurn(reference, async ({ answerMsMax: _before, ...record }) => {
      if (record.isEnabled) throw refusal(`plugin already enabled: plugin ${record.name} is enabled`);
      const enabled = {
        ...record,
        isEnabled: true,
        ...(answerSeconds > 0 ? { answerMsMax: answerSeconds * 1_000 } : {}),
      };
      try {
        await this.#runner.start(enabled);
        await this.#save(enabled);
      } catch (error) {
        await this.#runner.stop(record);
        throw error;
      }
      this.#tell('enable', record.id, record.name);
    });
  }

  async disable(reference: string, force: boolean): Promise<void> {
    await this.#inTurn(reference, async (record) => {
      if (!record.isEnabled)
        throw refusal(`plugin is already disabled: plugin ${record.name} found but disabled`);
      if (!force) this.#refuseUsed(record);
      await this.#save({ ...record, isEnabled: false });
      await this.#runner.stop(record);
      this.#tell('disable', record.id, record.name);
    });
  }

  async remove(reference: string, force: boolean): Promise<void> {
    await this.#inTurn(reference, async (record) => {
      if (!force) {
        this.#refuseUsed(record);
        if (record.isEnabled) throw refusal(`plugin ${record.name} is enabled`);
      }
      // Do not save the record, because removal must also work on a full disk.
      if (record.isEnabled) await this.#runner.stop(record);
      await this.#disk.remove(record);
      this.#records.drop(record);
      this.#turns.delete(record.id);
      const content = this.#contents.get(record.id);
      this.#contents.delete(record.id);
      await content?.end();
      this.#tell('remove', record.id, record.name);
    });
  }

  #refuseUsed({ name }: PluginRecord): void {
    if (this.#options.isUsed(name)) throw refusal(`plugin ${name} is in use`);
  }

  async #save(record: PluginRecord): Promise<void> {
    await this.#disk.save(record);
    this.#records.put(record);
  }

  /** Serializes the changes to a plugin. Each change gets the record that the previous one left. */
  async #inTurn(reference: string, change: (record: PluginRecord) => Promise<void>): Promise<void> {
    const { id } = this.find(reference);
    const turns = this.#turns.get(id) ?? new Turns();
    this.#turns.set(id, turns);
    await turns.take(() => change(this.find(id)));
  }

  /** Calls `listener` after each plugin event. Returns a function that unsubscribes. */
  watch(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  #tell(action: string, id: string, name: string): void {
    this.#options.notify({ type: 'plugin', action, id, attributes: { name } });
    for (const listener of this.#listeners) listener();
  }
}

function refusal(words: string): EnxameError {
  return new EnxameError('conflict', words);
}

function newRoot(): string {
  return `root-${randomBytes(8).toString('hex')}`;
}
