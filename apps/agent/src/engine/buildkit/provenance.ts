/**
 * `--provenance`: describes how and from what an image was built, in moby/buildkit's format (SLSA provenance 0.2 and
 * 1). Pure.
 */
import {
  familiarName,
  hostPlatform,
  outlineOf,
  parseDockerfile,
  parseReference,
  platformText,
  type Image,
  type Platform,
  type Statement,
} from '#libs/images';
import { EnxameError, invalidArgument } from '#libs/model';
import { randomUUID } from 'node:crypto';
import type { FrontendOptions } from './frontend-options.js';
import type { FetchedSource } from '../build/repository.js';

const buildType = 'https://mobyproject.org/buildkit@v1';
const buildTypeOfSlsa1 = 'https://github.com/moby/buildkit/blob/master/docs/attestations/slsa-definitions.md';
const versions = ['v0.2', 'v1'] as const;
type ProvenanceVersion = (typeof versions)[number];

export interface ProvenanceWish {
  mode: 'min' | 'max';
  /** The version of the SLSA predicate. */
  version: ProvenanceVersion;
  /**
   * True if provenance was not explicitly requested. It is then attached to images, but not written to other outputs.
   */
  inlineOnly: boolean;
  builderId: string;
  reproducible: boolean;
}

const provenanceOption = 'attest:provenance';

/** Undefined if provenance is off. Throws for unsupported attestation types. */
export function provenanceWishOf(options: FrontendOptions): ProvenanceWish | undefined {
  const other = Object.keys(options).find(
    (name) => name.startsWith('attest:') && name !== provenanceOption && !isOff(options[name]),
  );
  if (other !== undefined) {
    const [, name = ''] = other.split(':');
    throw new EnxameError(
      'not-implemented',
      `the attestation type ${name} is not available in this version: only provenance is supported`,
    );
  }
  const text = options[provenanceOption];
  if (text === undefined || isOff(text)) return undefined;
  const fields = fieldsOf(text);
  const mode = fields.get('mode') ?? 'max';
  const asked = fields.get('version') ?? 'v0.2';
  const version = versions.find((each) => each === asked);
  if (!['min', 'max', 'full'].includes(mode))
    throw invalidArgument(`invalid provenance mode "${mode}": use min or max`);
  if (version === undefined)
    throw invalidArgument(`invalid provenance SLSA version: ${asked} (use v0.2 or v1)`);
  return {
    mode: mode === 'min' ? 'min' : 'max',
    version,
    inlineOnly: fields.get('inline-only') === 'true',
    builderId: fields.get('builder-id') ?? '',
    reproducible: fields.get('reproducible') === 'true',
  };
}

function fieldsOf(text: string): Map<string, string> {
  return new Map(
    text.split(',').map((field) => {
      const [name = '', ...value] = field.split('=');
      return [name.trim(), value.join('=').trim()];
    }),
  );
}

function isOff(text = ''): boolean {
  return text === 'false' || fieldsOf(text).get('disabled') === 'true';
}

export interface Material {
  name: string;
  image: Image;
}

export interface BuildFacts {
  options: FrontendOptions;
  dockerfile: { path: string; text: string };
  /** The node's platform. */
  host: Platform;
  materials: readonly Material[];
  /** Sources from git, from other servers and from the client's own images. */
  fetched?: readonly FetchedSource[];
  /** The IDs of the secrets and SSH agents that the build's commands may have requested. */
  secrets: readonly string[];
  agents: readonly string[];
  /** True if any command had network access. */
  hasNetwork?: boolean;
  startedAtMs: number;
  finishedAtMs: number;
  invocation: string;
}

/** Records a build's inputs while it runs. */
export class BuildRecord {
  readonly #facts: Omit<BuildFacts, 'finishedAtMs' | 'materials'>;
  readonly #materials: Material[] = [];
  readonly #nowMs: () => number;

  constructor(options: FrontendOptions, dockerfile: BuildFacts['dockerfile'], nowMs: () => number) {
    const { stages } = parseDockerfile(dockerfile.text);
    const { secrets, ssh } = outlineOf(dockerfile.text, stages, {});
    const usual = options['force-network-mode'] === 'none' ? 'none' : 'default';
    this.#nowMs = nowMs;
    this.#facts = {
      options,
      dockerfile,
      host: hostPlatform(),
      secrets: secrets.map(({ name }) => name),
      agents: ssh.map(({ name }) => name),
      hasNetwork: stages.some(({ instructions }) =>
        instructions.some((each) => each.kind === 'RUN' && (each.network ?? usual) !== 'none'),
      ),
      startedAtMs: nowMs(),
      invocation: randomUUID().replaceAll('-', ''),
    };
  }

  /** Skips images that are named by ID, which were built here or supplied by the client. */
  readonly onImage = (name: string, image: Image): void => {
    if (name !== image.id) this.#materials.push({ name, image });
  };

  statement(wish: ProvenanceWish, fetched: readonly FetchedSource[]): Statement {
    return provenanceOf(wish, {
      ...this.#facts,
      materials: this.#materials,
      fetched,
      finishedAtMs: this.#nowMs(),
    });
  }
}

/** Options that are left out of the provenance, because they say nothing about what was built. */
const ofTheHost = new Set(['cgroup-parent', 'image-resolve-mode', 'platform', 'cache-imports', 'cache-from']);
const places = new Set(['context', 'filename', 'contextkey', 'dockerfilekey']);

export function provenanceOf(wish: ProvenanceWish, facts: BuildFacts): Statement {
  const { options, dockerfile, host, materials, startedAtMs, finishedAtMs } = facts;
  const isWhole = wish.mode === 'max';
  const isInput = (name: string): boolean => /^(?:build-arg|label):/.test(name);
  const told = Object.entries(options).filter(
    ([name]) => !ofTheHost.has(name) && !places.has(name) && !/^(?:attest|vcs|input-metadata):/.test(name),
  );
  const args = told
    .filter(([name]) => isWhole || !isInput(name))
    .map(([name, value]) => [name, name.startsWith('context:') ? withoutCredentials(value) : value]);
  const vcs = Object.entries(options).flatMap(([name, value]) =>
    name.startsWith('vcs:') && value !== '' ? [[name.slice('vcs:'.length), withoutCredentials(value)]] : [],
  );
  const context = options['context'] ?? '';
  const isLocal = context === '';
  const list = (names: readonly string[]): object[] => names.map((id) => ({ id, optional: true }));
  const source = { filename: dockerfile.path, data: Buffer.from(dockerfile.text).toString('base64') };
  const fetched = new Map(
    (facts.fetched ?? []).map(({ uri, digest }) => [uri, { uri: withoutCredentials(uri), digest }]),
  );
  const configSource = isLocal ? {} : (fetched.get(context) ?? { uri: withoutCredentials(context) });
  const sources = [...materialsOf(materials), ...fetched.values()];
  const path = options['filename'] || dockerfile.path;
  const parameters = {
    frontend: 'dockerfile.v0',
    ...(args.length === 0 ? {} : { args: Object.fromEntries(args) }),
    ...(isWhole && facts.secrets.length > 0 ? { secrets: list(facts.secrets) } : {}),
    ...(isWhole && facts.agents.length > 0 ? { ssh: list(facts.agents) } : {}),
    ...(isLocal ? { locals: [{ name: 'context' }, { name: 'dockerfile' }] } : {}),
  };
  const ofBuildKit = {
    ...(vcs.length === 0 ? {} : { vcs: Object.fromEntries(vcs) }),
    ...(isWhole ? { source: { infos: [source] } } : {}),
  };
  const started = new Date(startedAtMs).toISOString();
  const finished = new Date(finishedAtMs).toISOString();
  const hasAllParameters = isWhole || !told.some(([name]) => isInput(name));
  const predicateType = `https://slsa.dev/provenance/${wish.version}`;
  if (wish.version === 'v1')
    return {
      predicateType,
      predicate: {
        buildDefinition: {
          buildType: buildTypeOfSlsa1,
          externalParameters: { configSource: { ...configSource, path }, request: parameters },
          internalParameters: { builderPlatform: platformText(host) },
          resolvedDependencies: sources,
        },
        runDetails: {
          builder: { id: wish.builderId },
          metadata: {
            invocationID: facts.invocation,
            startedOn: started,
            finishedOn: finished,
            buildkit_metadata: ofBuildKit,
            buildkit_completeness: { request: hasAllParameters, resolvedDependencies: !isLocal },
            ...(isLocal || facts.hasNetwork !== false ? {} : { buildkit_hermetic: true }),
            ...(wish.reproducible ? { buildkit_reproducible: true } : {}),
          },
        },
      },
    };
  return {
    predicateType,
    predicate: {
      builder: { id: wish.builderId },
      buildType,
      materials: sources,
      invocation: {
        configSource: { ...configSource, entryPoint: path },
        parameters,
        environment: { platform: platformText(host) },
      },
      metadata: {
        buildInvocationID: facts.invocation,
        buildStartedOn: started,
        buildFinishedOn: finished,
        completeness: { parameters: hasAllParameters, environment: true, materials: !isLocal },
        reproducible: wish.reproducible,
        ...(isLocal || facts.hasNetwork !== false ? {} : { [`${buildType}#hermetic`]: true }),
        [`${buildType}#metadata`]: ofBuildKit,
      },
    },
  };
}

function materialsOf(materials: readonly Material[]): object[] {
  const found = new Map(
    materials.map(({ name, image }) => {
      const { domain, path } = parseReference(name);
      const known = image.repoDigests.find((text) => {
        const other = parseReference(text);
        return other.domain === domain && other.path === path;
      });
      const digest = known?.split('@')[1] ?? image.manifestDigest;
      const uri = packageUrl(name, image);
      return [uri, { uri, digest: { sha256: digest.slice('sha256:'.length) } }];
    }),
  );
  return [...found.values()];
}

/** `pkg:docker/localhost%3A5000/app@1?platform=linux%2Famd64` (package-url, "docker"). */
export function packageUrl(name: string, platform: Platform, type = 'docker'): string {
  const reference = parseReference(name);
  const path = familiarName(reference).split('/').map(encodeURIComponent).join('/');
  const tag = reference.digest === undefined ? `@${encodeURIComponent(reference.tag ?? 'latest')}` : '';
  const digest = reference.digest === undefined ? '' : `digest=${reference.digest}&`;
  return `pkg:${type}/${path}${tag}?${digest}platform=${encodeURIComponent(platformText(platform))}`;
}

function withoutCredentials(address: string): string {
  return address.replace(/^([a-z][a-z0-9+.-]*:\/\/)[^/]*@/i, '$1xxxxx:xxxxx@');
}
