import type { Image } from '#libs/images';
import { expect } from 'chai';
import {
  packageUrl,
  provenanceOf,
  provenanceWishOf,
  type BuildFacts,
  type ProvenanceWish,
} from './provenance.js';
import type { FetchedSource } from '../build/repository.js';

const host = { os: 'linux', architecture: 'amd64' };
const base = { ...host, repoDigests: [`r:5000/base@sha256:${'a'.repeat(64)}`], manifestDigest: 'sha256:b' };
const facts: BuildFacts = {
  options: {
    filename: 'app.Dockerfile',
    'build-arg:TOKEN': 'hidden',
    target: 'last',
    platform: 'linux/arm64',
    'attest:provenance': '',
    'vcs:source': 'https://me:secret@git/app',
  },
  dockerfile: { path: 'app.Dockerfile', text: 'FROM r:5000/base' },
  host,
  materials: [{ name: 'r:5000/base', image: base as unknown as Image }],
  secrets: ['key'],
  agents: [],
  startedAtMs: 0,
  finishedAtMs: 1000,
  invocation: 'x',
};

const usual: ProvenanceWish = {
  mode: 'max',
  version: 'v0.2',
  inlineOnly: false,
  builderId: '',
  reproducible: false,
};

describe('provenance of a build', () => {
  it('is requested in the forms that clients use', () => {
    const wish = { mode: 'max', version: 'v0.2', inlineOnly: false, builderId: '', reproducible: false };
    expect(provenanceWishOf({})).to.equal(undefined);
    expect(provenanceWishOf({ 'attest:provenance': 'false', 'attest:sbom': 'disabled=true' })).to.equal(
      undefined,
    );
    expect(provenanceWishOf({ 'attest:provenance': '' })).to.deep.equal(wish);
    expect(
      provenanceWishOf({ 'attest:provenance': 'mode=min,inline-only=true,builder-id=ci' }),
    ).to.deep.equal({
      ...wish,
      mode: 'min',
      inlineOnly: true,
      builderId: 'ci',
    });
    expect(provenanceWishOf({ 'attest:provenance': 'version=v1' })).to.deep.equal({ ...wish, version: 'v1' });
    expect(() => provenanceWishOf({ 'attest:provenance': 'version=v2' })).to.throw('SLSA version: v2');
    expect(() => provenanceWishOf({ 'attest:sbom': '' })).to.throw('is not available in this version');
  });

  it('hides credentials in URLs', () => {
    const options = { 'context:files': 'https://me:s@cret@host/files' };
    const told = provenanceOf(usual, { ...facts, options }).predicate as {
      invocation: { parameters: { args: object } };
    };
    const { args } = told.invocation.parameters;
    expect(args).to.deep.equal({ 'context:files': 'https://xxxxx:xxxxx@host/files' });
  });

  it('lists the inputs, and includes build arguments only in max mode', () => {
    const told = (mode: 'min' | 'max'): Record<string, never> =>
      provenanceOf({ ...usual, mode }, facts).predicate as never;
    const { materials, invocation, metadata } = told('min');
    expect(materials).to.deep.equal([
      { uri: 'pkg:docker/r%3A5000/base@latest?platform=linux%2Famd64', digest: { sha256: 'a'.repeat(64) } },
    ]);
    expect(invocation).to.deep.equal({
      configSource: { entryPoint: 'app.Dockerfile' },
      parameters: {
        frontend: 'dockerfile.v0',
        args: { target: 'last' },
        locals: [{ name: 'context' }, { name: 'dockerfile' }],
      },
      environment: { platform: 'linux/amd64' },
    });
    expect(metadata).to.deep.include({
      completeness: { parameters: false, environment: true, materials: false },
      'https://mobyproject.org/buildkit@v1#metadata': { vcs: { source: 'https://xxxxx:xxxxx@git/app' } },
    });
    expect(JSON.stringify(told('min'))).not.to.include('hidden');
    expect(told('max')['invocation']).to.have.nested.property('parameters.args.build-arg:TOKEN', 'hidden');
  });

  it('lists git and HTTP sources with their digests', () => {
    const uri = 'https://me:secret@git/app.git#v1';
    const fetched: FetchedSource[] = [
      { uri, digest: { sha1: 'c0' } },
      { uri: 'https://x/file', digest: { sha256: 'f1' } },
    ];
    const source = { uri: 'https://xxxxx:xxxxx@git/app.git#v1', digest: { sha1: 'c0' } };
    const told = provenanceOf(usual, {
      ...facts,
      options: { context: uri },
      materials: [],
      fetched,
      hasNetwork: false,
    });
    expect(told.predicate).to.deep.include({ materials: [source, fetched[1]] });
    expect(JSON.stringify(told)).to.include('"https://mobyproject.org/buildkit@v1#hermetic":true');
    const configSource = { ...source, entryPoint: 'app.Dockerfile' };
    expect((told.predicate as { invocation: object }).invocation).to.deep.include({ configSource });
  });

  it('has the same content in the SLSA 1 format', () => {
    const { predicateType, predicate } = provenanceOf({ ...usual, mode: 'min', version: 'v1' }, facts);
    expect(predicateType).to.equal('https://slsa.dev/provenance/v1');
    expect(predicate).to.have.nested.property('runDetails.metadata.invocationID', 'x');
    expect(predicate).to.have.nested.property('buildDefinition.resolvedDependencies[0].digest.sha256');
    expect(predicate)
      .to.have.nested.property('buildDefinition.externalParameters')
      .deep.equal({
        configSource: { path: 'app.Dockerfile' },
        request: {
          frontend: 'dockerfile.v0',
          args: { target: 'last' },
          locals: [{ name: 'context' }, { name: 'dockerfile' }],
        },
      });
  });

  it('names images as other tools do', () => {
    expect(packageUrl('alpine:3', host)).to.equal('pkg:docker/alpine@3?platform=linux%2Famd64');
  });
});
