import { BuildArgs, parseDockerfile, stagesUpTo, type Image, type SourceTree } from '#libs/images';
import type { Digest } from '#libs/model';
import { expect } from 'chai';
import type { BuildRequest } from './build-request.js';
import { StepPlans, type StepPlanParts } from './step-plans.js';

const usual = {
  file: [
    'FROM base AS tools',
    'RUN install',
    'FROM tools AS made',
    'ARG WORD',
    'COPY src /src',
    'RUN --mount=type=bind,source=conf,target=/c make $WORD',
    'FROM scratch',
    'COPY --from=made /out /',
  ].join('\n'),
  files: 'content',
  given: {} as Record<string, string>,
  anew: [] as string[],
};

/** Returns the key of the last step. */
async function keyOf(change: Partial<typeof usual>): Promise<Digest | undefined> {
  const { file, files, given, anew } = { ...usual, ...change };
  const { stages, escape } = parseDockerfile(file);
  const tree = {
    resolve: (path: string) => ({ path, type: 'file' }),
    hashOf: (path: string) => `${path} ${files}`,
  } as unknown as SourceTree;
  const image = (id: string): Image => ({ id, config: {} }) as unknown as Image;
  const plans = new StepPlans({
    stages: stagesUpTo(stages, ''),
    escape,
    args: BuildArgs.forFile(given),
    request: { buildArgs: given, noCacheStages: anew, hostConfig: {} } as unknown as BuildRequest,
    context: { holding: async () => tree },
    bases: {
      given: async () => undefined,
      givenFolder: async () => undefined,
      find: async (name: string) => image(name),
    } satisfies StepPlanParts['bases'],
  });
  const stage = stages.length - 1;
  const before = 'sha256:before' as Digest;
  return plans.keyOf(stages[stage]!.instructions.at(-1)!, { stage, before, known: [] });
}

describe('a step that copies from a stage', () => {
  const { file } = usual;
  const cases: Record<string, [change: Partial<typeof usual>, meaning: 'same' | 'other' | 'unknown']> = {
    'nothing has changed': [{}, 'same'],
    'a comment is new': [{ file: `# word\n${file}` }, 'same'],
    'files of the context have changed': [{ files: 'new' }, 'other'],
    'an argument has another value': [{ given: { WORD: 'b' } }, 'other'],
    'a proxy has another name': [{ given: { HTTP_PROXY: 'http://b' } }, 'same'],
    'the base is another image': [{ file: file.replace('base', 'other') }, 'other'],
    'a stage below runs something else': [{ file: file.replace('install', 'update') }, 'other'],
    'something else is copied': [{ file: file.replace('/out', '/bin') }, 'other'],
    'a stage below is to be built anew': [{ anew: ['tools'] }, 'unknown'],
    'a server may have something new': [{ file: file.replace('COPY src', 'ADD http://x/src') }, 'unknown'],
    'a variable names the files': [{ file: file.replace('--from=made', '--from=$WORD') }, 'unknown'],
  };
  for (const [name, [change, meaning]] of Object.entries(cases))
    it(`has ${meaning === 'unknown' ? 'no' : `the ${meaning}`} key when ${name}`, async () => {
      const [first, second] = [await keyOf({}), await keyOf(change)];
      expect(first).to.match(/^sha256:/);
      expect(second === undefined ? 'unknown' : second === first ? 'same' : 'other').to.equal(meaning);
    });
});
