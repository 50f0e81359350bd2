/**
 * The networks, volumes, secrets and configs of a project. A resource is added to the stack when a service first refers
 * to its key.
 */
import {
  hostNetwork,
  serviceNameLengthMax,
  type Mount,
  type NetworkSpec,
  type PayloadSpec,
} from '#libs/model';
import { createHash } from 'node:crypto';
import type { Project } from '../load/project.js';
import { quoted } from '../load/value.js';
import { compact, unlessEmpty, type Field } from './field.js';
import { stackLabel, type OutputOf, type PayloadKind, type ResourceKind, type Stack } from './stack.js';
import type { StackNetwork, StackPayload } from './stack.js';
import { splitWords } from '../load/short-syntax.js';
import { withoutForeignTemplates } from './templates.js';

export const payloadBytesMax = { secret: 500 * 1024, config: 1000 * 1024 } as const;

export class Resources {
  readonly project: Project;
  readonly networks = new Map<string, StackNetwork>();
  readonly payloads = new Map<string, StackPayload>();
  readonly externals = new Map<string, Stack['externals'][number]>();
  readonly secretValues = new Set<string>();
  readonly #root: Field;
  readonly #outputOf: OutputOf | undefined;
  readonly #used = new Set<Field>();

  constructor(project: Project, root: Field, outputOf?: OutputOf) {
    this.project = project;
    this.#outputOf = outputOf;
    this.#root = root;
  }

  scoped(key: string): string {
    return `${this.project.name}_${key}`;
  }

  /** A service's name must be one DNS label. Other services still reach it by its key, which is an alias. */
  serviceName(key: string): string {
    const name = this.scoped(key.replaceAll('.', '-'));
    if (name.length <= serviceNameLengthMax && !/[-_]$/.test(name)) return name;
    const hash = shortHash(key);
    return `${name.slice(0, Math.max(this.scoped('').length, serviceNameLengthMax - hash.length - 1))}-${hash}`;
  }

  /** Returns the names of all top-level volumes, whether or not they are used. */
  volumeNames(): Set<string> {
    return new Set(
      this.#root
        .get('volumes')
        .children()
        .map((declared) => this.#nameOf(declared)),
    );
  }

  labels(own: Record<string, string> = {}): Record<string, string> {
    return { ...own, [stackLabel]: this.project.name };
  }

  /** Returns the network's name in the cluster. `user` is the line that refers to it. */
  network(key: string, user: Field): string {
    const { declared, name, isExternal } = this.#lookUp('network', key, user);
    if (isExternal) return name;
    if (declared.get('driver').text() === 'host') return hostNetwork;
    if (!this.networks.has(name))
      this.networks.set(name, { at: declared.at, spec: this.#networkSpec(declared, name) });
    return name;
  }

  /** The address on which a bridge network publishes the ports that name none. */
  portAddressOf(network: string): string | undefined {
    const options = this.#root.get('networks').get(network).get('driver_opts');
    return options.get('com.docker.network.bridge.host_binding_ipv4').text();
  }

  volume(key: string, user: Field): Pick<Mount, 'Source' | 'VolumeOptions'> {
    const { declared, name, isExternal } = this.#lookUp('volume', key, user);
    if (isExternal) return { Source: name, VolumeOptions: {} };
    const DriverConfig = unlessEmpty({
      Name: declared.get('driver').text(),
      Options: unlessEmpty(
        Object.fromEntries(
          declared
            .get('driver_opts')
            .children()
            .map((each) => [each.key, withoutForeignTemplates(each.text() ?? '')]),
        ),
      ),
    });
    return {
      Source: name,
      VolumeOptions: compact({ Labels: this.labels(declared.get('labels').mapping()), DriverConfig }),
    };
  }

  /** Returns the name of the secret or config in the cluster. */
  payload(kind: PayloadKind, key: string, user: Field): string {
    const { declared, name, isExternal } = this.#lookUp(kind, key, user);
    if (isExternal || this.payloads.has(`${kind} ${name}`)) return name;

    const templating = declared.get('template_driver').oneOf('golang');
    const spec = compact({
      Name: name,
      Labels: this.labels(declared.get('labels').mapping()),
      ...dataOf(this.#content(kind, declared)),
      ...(templating && { Templating: { Name: templating } }),
    });
    this.payloads.set(
      `${kind} ${name}`,
      compact({ kind, at: declared.at, title: key, spec, unset: declared.get('content').unsetVariable() }),
    );
    return name;
  }

  /** For `secret://KEY` in a variable. Undefined in a project without secrets, where such a value is the program's own. */
  secretContent(key: string, user: Field): Uint8Array | undefined {
    if (this.#root.get('secrets').children().length === 0) return undefined;
    const { declared, isExternal } = this.#lookUp('secret', key, user);
    if (isExternal)
      user.fail(
        `secret ${quoted(key)} is external, and only its containers can read it. Mount it with "secrets"`,
      );
    return this.#content('secret', declared);
  }

  /**
   * Resolves a secret named in a label, which may give the key of one of the project's secrets or the full name of any
   * secret.
   */
  secretName(text: string, user: Field): string {
    const secrets = this.#root.get('secrets');
    const key = secrets.get(text).isDeclared
      ? text
      : secrets.children().find((each) => this.#nameOf(each) === text && this.#hasSource(each))?.key;
    return key === undefined ? text : this.payload('secret', key, user);
  }

  /** Like `docker stack deploy`, adds unused secrets and configs that come from files, but not unused networks. */
  addUnused(): void {
    for (const kind of ['secret', 'config', 'network', 'volume'] as const) {
      for (const declared of this.#root.get(`${kind}s`).children()) {
        if (this.#used.has(declared)) continue;
        if (this.#hasFile(declared) && (kind === 'secret' || kind === 'config'))
          this.payload(kind, declared.key, declared);
        else declared.skip();
      }
    }
  }

  /** A secret whose file or value this machine lacks may be on the cluster already. */
  #hasSource(declared: Field): boolean {
    if (commandOf(declared).isSet) return true;
    const variable = declared.get('environment').text();
    return variable === undefined ? this.#hasFile(declared) : Boolean(this.project.environment.get(variable));
  }

  #hasFile(declared: Field): boolean {
    const file = declared.get('file');
    return file.text() !== undefined && this.project.sources.stat(file.path(), file.at) !== undefined;
  }

  #lookUp(
    kind: ResourceKind | 'volume',
    key: string,
    user: Field,
  ): { declared: Field; name: string; isExternal: boolean } {
    const declared = this.#root.get(`${kind}s`).get(key);
    if (!declared.isDeclared && !(kind === 'network' && key === 'default'))
      user.fail(`${kind} ${quoted(key)} is not defined: add it to the top-level "${kind}s"`);
    this.#used.add(declared);
    const isExternal = declared.get('external').flag() ?? false;
    const name = this.#nameOf(declared);
    if (isExternal && kind !== 'volume')
      this.externals.set(`${kind} ${name}`, { kind, name, at: declared.at });
    return { declared, name, isExternal };
  }

  #nameOf(declared: Field): string {
    return (
      declared.get('name').text() ??
      (declared.get('external').flag() ? declared.key : this.scoped(declared.key))
    );
  }

  #networkSpec(declared: Field, name: string): NetworkSpec {
    const driver = declared.get('driver').text() ?? 'overlay';
    const [options, ipam] = [declared.get('driver_opts'), declared.get('ipam')];
    if (driver === 'bridge') options.ignore('a bridge network is deployed as an overlay network');
    if (declared.get('enable_ipv4').flag() === false)
      declared.get('enable_ipv4').ignore('overlay networks always have IPv4');
    const subnets = ipam
      .get('config')
      .children()
      .map((subnet) =>
        compact({
          Subnet: subnet.get('subnet').text(),
          IPRange: subnet.get('ip_range').text(),
          Gateway: subnet.get('gateway').text(),
          AuxiliaryAddresses: unlessEmpty(subnet.get('aux_addresses').mapping()),
        }),
      );
    return compact({
      Name: name,
      Driver: driver === 'bridge' ? 'overlay' : driver,
      Labels: this.labels(declared.get('labels').mapping()),
      Internal: declared.get('internal').flag(),
      Attachable: declared.get('attachable').flag(),
      EnableIPv6: declared.get('enable_ipv6').flag(),
      Options: driver === 'bridge' ? undefined : unlessEmpty(options.mapping()),
      IPAM: unlessEmpty({
        Driver: ipam.get('driver').text(),
        Config: subnets,
        Options: unlessEmpty(ipam.get('options').mapping()),
      }),
    });
  }

  #content(kind: PayloadKind, declared: Field): Uint8Array {
    if ((declared.get('driver').text() ?? 'exec') !== 'exec')
      declared.get('driver').fail('secrets from plugins are not supported');
    const command = kind === 'secret' ? [commandOf(declared)] : [];
    const given = [...['file', 'content', 'environment'].map((key) => declared.get(key)), ...command].filter(
      ({ isSet }) => isSet,
    );
    const [source] = given;
    if (source === undefined || given.length > 1)
      return declared.fail(
        `set exactly one of "file", ${kind === 'config' ? '"content"' : '"x-command"'}, "environment" or "external"`,
      );
    if (command.includes(source)) {
      const argv = source.key === 'command' ? splitWords(source.required(), source.at) : source.texts();
      if (!argv[0]) source.fail('a command is required');
      return (
        this.#outputOf?.({ key: declared.key, at: source.at, argv, directory: source.directory! }) ??
        source.fail('commands are not supported here')
      );
    }
    if (source.key === 'file')
      return this.project.sources.bytes(source.path(), source.at, payloadBytesMax[kind]);
    if (source.key === 'content') return Buffer.from(source.text() ?? '');
    const variable = source.required();
    const value = this.project.environment.get(variable) ?? source.fail(`variable ${variable} is not set`);
    // Warn of an empty value, because CI systems expand a secret that does not exist to an empty string.
    if (value === '') source.warn(`variable ${variable} is empty, so the ${kind} will be empty too`);
    return Buffer.from(value);
  }
}

/** Uncloud has a long form too: `driver: exec`, with the option `command`. */
function commandOf(secret: Field): Field {
  return secret.get('driver').text() === 'exec'
    ? secret.get('driver_opts').get('command')
    : secret.get('x-command');
}

/** A cluster refuses empty data, so an empty file becomes a template that yields nothing. */
export function dataOf(content: Uint8Array): Pick<PayloadSpec, 'Templating'> & { Data: string } {
  if (content.length > 0) return { Data: Buffer.from(content).toString('base64') };
  return { Data: Buffer.from('{{""}}').toString('base64'), Templating: { Name: 'golang' } };
}

export function shortHash(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 8);
}
