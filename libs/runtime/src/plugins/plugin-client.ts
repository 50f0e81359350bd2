/**
 * The client for Docker's plugin protocol, which is JSON over HTTP. Either the node runs a plugin itself, or the plugin
 * runs separately, with a socket in `/run/docker/plugins` or an address in an administrator's file. Source:
 * docs.docker.com/engine/extend/plugin_api.
 */
import { machineCas, send } from '#libs/http';
import { describeError, EnxameError } from '#libs/model';
import { existsSync, readFileSync, statSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import type { RequestOptions } from 'node:https';
import { join, parse } from 'node:path';
import { json } from 'node:stream/consumers';
import { ManagedPlugins } from './managed-plugins.js';

const socketFolders = ['/run/docker/plugins'];
const addressFolders = ['/etc/docker/plugins', '/usr/lib/docker/plugins'];
/** A name plus its extension must fit into a file name. */
const namePattern = /^[\w.-]{1,250}$/;
const answerMsMax = 120_000;
const activateMsMax = 5_000;
const silentMs = 60_000;
/** Status for a method that a plugin does not have; its body may be anything. */
const unknownMethod = 404;

/** Where to look for plugins. Managed plugins come first. */
export interface PluginPlaces {
  managed?: ManagedPlugins;
  sockets?: readonly string[];
  addresses?: readonly string[];
}

export interface PluginAnswer {
  Err?: string;
  Implements?: string[];
}

export class PluginClient {
  readonly #kind: string;
  readonly #managed: ManagedPlugins;
  readonly #sockets: readonly string[];
  readonly #addresses: readonly string[];
  /** Plugins that have been activated and implement this kind. */
  readonly #active = new Set<string>();
  /** Plugins that `names` has found to be of other kinds. */
  readonly #others = new Set<string>();
  readonly #silentUntilMs = new Map<string, number>();

  /** `kind` is the plugin interface, such as `VolumeDriver` or `LogDriver`. */
  constructor(
    kind: string,
    {
      managed = new ManagedPlugins(),
      sockets = socketFolders,
      addresses = addressFolders,
    }: PluginPlaces = {},
  ) {
    this.#kind = kind;
    this.#managed = managed;
    this.#sockets = sockets;
    this.#addresses = addresses;
  }

  /** Throws `not-found` for a plugin that is not there, or of another kind. */
  async call<Answer extends PluginAnswer>(plugin: string, method: string, body: object): Promise<Answer> {
    const managed = this.#managed.enabled(plugin, this.#kind);
    if (managed !== undefined) {
      const { socketPath, answerMsMax: patienceMs } = managed;
      await managed.started;
      return (await ask(plugin, { socketPath }, `${this.#kind}.${method}`, body, patienceMs)) as Answer;
    }
    const place = this.#find(plugin);
    if (place === undefined) throw notFound(plugin);
    if (!this.#active.has(plugin)) {
      const { Implements = [] } = await ask(plugin, place, 'Plugin.Activate', {});
      if (!Implements.includes(this.#kind)) throw notFound(plugin);
      this.#active.add(plugin);
    }
    return (await ask(plugin, place, `${this.#kind}.${method}`, body)) as Answer;
  }

  /** Returns the sorted names of this kind's plugins: the enabled managed ones, and the others that have responded. */
  async names(): Promise<string[]> {
    const names = new Set<string>();
    for (const folder of [...this.#sockets, ...this.#addresses]) {
      // Most nodes have none of these directories, and a failed read costs much more than this check.
      if (!existsSync(folder)) continue;
      for (const file of await readdir(folder).catch(() => [])) names.add(parse(file).name);
    }
    const found = await Promise.all(
      // A file without a valid address is not a plugin.
      [...names].map(async (name) => ((await this.#answers(name).catch(() => false)) ? [name] : [])),
    );
    return [...new Set([...this.#managed.names(this.#kind), ...found.flat()])].sort();
  }

  async #answers(plugin: string): Promise<boolean> {
    const place = this.#find(plugin);
    if (place === undefined || this.#others.has(plugin)) return false;
    if (this.#active.has(plugin)) return true;
    // A remote plugin that did not respond is skipped for a while.
    const isFar = place.socketPath === undefined;
    if (isFar && performance.now() < (this.#silentUntilMs.get(plugin) ?? 0)) return false;
    try {
      const { Implements = [] } = await ask(plugin, place, 'Plugin.Activate', {}, activateMsMax);
      (Implements.includes(this.#kind) ? this.#active : this.#others).add(plugin);
      return this.#active.has(plugin);
    } catch {
      this.#silentUntilMs.set(plugin, performance.now() + silentMs);
      return false;
    }
  }

  /** Whether a plugin of any kind exists under this name. A disabled managed plugin does not count. */
  isThere(plugin: string): boolean {
    return this.#managed.find(plugin)?.isEnabled ?? this.#find(plugin) !== undefined;
  }

  #find(plugin: string): RequestOptions | undefined {
    if (!namePattern.test(plugin)) return undefined;
    for (const folder of this.#sockets)
      for (const file of [`${plugin}.sock`, join(plugin, `${plugin}.sock`)])
        if (statSync(join(folder, file), { throwIfNoEntry: false })?.isSocket())
          return { socketPath: join(folder, file) };
    for (const folder of this.#addresses)
      for (const file of [plugin, join(plugin, plugin)]) {
        const text = readIfThere(join(folder, `${file}.spec`));
        if (text !== undefined) return placeOf(plugin, text.trim());
        const document = readIfThere(join(folder, `${file}.json`));
        if (document !== undefined) return documentPlaceOf(plugin, document);
      }
    return undefined;
  }
}

function readIfThere(file: string): string | undefined {
  return statSync(file, { throwIfNoEntry: false })?.isFile() ? readFileSync(file, 'utf8') : undefined;
}

/** `unix:///path`, `tcp://host:port`, `http://host:port` or `https://host:port`. */
function placeOf(plugin: string, address: string): RequestOptions {
  const [, scheme = '', rest = ''] = /^([a-z]+):\/\/(.+)$/.exec(address) ?? [];
  if (scheme === 'unix') return { socketPath: rest };
  if (!['tcp', 'http', 'https'].includes(scheme))
    throw new EnxameError('invalid-argument', `plugin ${plugin}: invalid address: ${address}`);
  const { hostname: host, port } = new URL(`http://${rest}`);
  return { host, port, protocol: scheme === 'https' ? 'https:' : 'http:' };
}

function documentPlaceOf(plugin: string, text: string): RequestOptions {
  const { Addr = '', TLSConfig: tls } = JSON.parse(text) as {
    Addr?: string;
    TLSConfig?: { InsecureSkipVerify?: boolean; CAFile?: string; CertFile?: string; KeyFile?: string };
  };
  const place = placeOf(plugin, Addr);
  if (tls === undefined || place.socketPath !== undefined) return place;
  const read = (name: string, file?: string): object => (file ? { [name]: readFileSync(file) } : {});
  return {
    ...place,
    protocol: 'https:',
    ...read('ca', tls.CAFile),
    ...read('cert', tls.CertFile),
    ...read('key', tls.KeyFile),
    rejectUnauthorized: tls.InsecureSkipVerify !== true,
  };
}

async function ask(
  plugin: string,
  place: RequestOptions,
  method: string,
  body: object,
  patienceMs = answerMsMax,
): Promise<PluginAnswer> {
  let answer: PluginAnswer;
  let status = 0;
  try {
    [status, answer] = await post(place, method, JSON.stringify(body), patienceMs);
  } catch (cause) {
    throw new EnxameError(
      'unavailable',
      `the ${method} request to plugin ${plugin} failed: ${describeError(cause)}`,
      { cause },
    );
  }
  if (status === unknownMethod)
    throw new EnxameError('not-implemented', `plugin ${plugin} does not implement ${method}`);
  if (status !== 200 || answer.Err)
    throw new EnxameError(
      'internal',
      `${method}: ${answer.Err || `plugin ${plugin} returned status ${status}`}`,
    );
  return answer;
}

async function post(
  place: RequestOptions,
  method: string,
  body: string,
  patienceMs: number,
): Promise<[number, PluginAnswer]> {
  const type = 'application/vnd.docker.plugins.v1.2+json';
  const response = await send({
    ...(place.protocol === 'https:' && { ca: machineCas() }),
    ...place,
    method: 'POST',
    path: `/${method}`,
    headers: { Accept: type, 'Content-Type': type },
    body,
    timeoutMs: patienceMs,
  });
  if (response.statusCode === unknownMethod) {
    response.resume();
    return [unknownMethod, {}];
  }
  // Go writes an empty answer as `null`.
  return [response.statusCode ?? 0, ((await json(response)) ?? {}) as PluginAnswer];
}

function notFound(plugin: string): EnxameError {
  return new EnxameError('not-found', `plugin "${plugin}" not found`);
}
