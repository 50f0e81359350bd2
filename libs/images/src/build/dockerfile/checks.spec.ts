import { expect } from 'chai';
import { pageOfRule } from './check-rules.js';
import { checkDockerfile } from './checks.js';

describe('docker build --check', () => {
  const envOf = (image: string): string[] | undefined => (image === 'known' ? ['HOME=/root'] : undefined);
  const told = (text: string): string[] =>
    checkDockerfile(text, { envOf }).warnings.map(({ rule, line }) => `${line} ${rule}`);

  const table: [text: string, warnings: string[]][] = [
    ['FROM a AS b\nARG VERSION=1\nENV A=b\nWORKDIR /x\nWORKDIR y\nCMD ["x"]', []],
    ['FROM a AS Build', ['1 StageNameCasing']],
    ['FROM a as b', ['1 FromAsCasing']],
    ['FROM a\nRUN x\nrun y', ['3 ConsistentInstructionCasing']],
    ['from a\nrun x\nRUN y', ['3 ConsistentInstructionCasing']],
    ['FROM a AS b\nFROM a AS b', ['2 DuplicateStageName']],
    ['FROM a AS scratch', ['1 ReservedStageName']],
    ['arg a\nfrom a as b\nFROM b', ['2 ConsistentInstructionCasing']],
    ['ARG a\nFROM b\nRun x', ['3 ConsistentInstructionCasing']],
    ['FROM a\nRUN x \\\n\n  y\nRUN x \\\n# why\n  y', ['4 NoEmptyContinuation']],
    ['FROM a AS b\nSHELL ["/x"]\nFROM b\nCMD x', []],
    ['FROM a AS b\nWORKDIR /x\nFROM b\nWORKDIR y', []],
    ['FROM known\nWORKDIR $HOME/x\nWORKDIR y', []],
    ['FROM known\nCOPY $FILE $HOME/\nARG FILE\nCOPY $FILE /\nRUN echo $NONE', ['2 UndefinedVar']],
    ['FROM other\nCOPY $FILE /', []],
    ['FROM scratch\nENV PATH=$PAHT:/x A=1 B=$A', ['2 UndefinedVar', '2 UndefinedVar']],
    ['ARG V\nFROM a:$V', ['2 InvalidDefaultArgInFrom']],
    ['ARG V\nFROM a:b$V', []],
    ['FROM --platform=linux/amd64 a AS on-linux', []],
    ['FROM a\nEXPOSE 80/TCP 1:2 $P/tcp', ['2 ExposeProtoCasing', '2 ExposeInvalidFormat']],
    ['FROM a AS B\nRUN x\nrun x\nMAINTAINER me\nNONSENSE', ['1 StageNameCasing', '4 MaintainerDeprecated']],
    ['FROM a\nCMD x\nENTRYPOINT y', ['2 JSONArgsRecommended', '3 JSONArgsRecommended']],
    ['FROM a\nSHELL ["/bin/sh", "-ec"]\nCMD x', []],
    ['FROM a\nMAINTAINER me', ['2 MaintainerDeprecated']],
    ['ARG A=1\nFROM a:$A AS x\nARG B\nFROM b:x${B}-$TARGETARCH', ['4 UndefinedArgInFrom']],
    ['FROM a\nWORKDIR x', ['2 WorkdirRelativePath']],
    ['FROM a\nCMD ["x"]\nCMD ["y"]', ['2 MultipleInstructionsDisallowed']],
    ['FROM a\nENV A b\nLABEL a "b c"', ['2 LegacyKeyValueFormat', '3 LegacyKeyValueFormat']],
    [
      'FROM a\nARG DB_PASSWORD PUBLIC_KEY TOKEN_FILE\nENV apikey=x',
      ['2 SecretsUsedInArgOrEnv', '3 SecretsUsedInArgOrEnv'],
    ],
    [
      'FROM --platform=linux/arm64 a\nFROM --platform=$TARGETPLATFORM b',
      ['1 FromPlatformFlagConstDisallowed', '2 RedundantTargetPlatform'],
    ],
    ['# check=skip=JSONArgsRecommended\nFROM a\nCMD x\nMAINTAINER me', ['4 MaintainerDeprecated']],
    ['# syntax=docker/dockerfile:1\n# check=skip=all\nFROM a\nCMD x', []],
  ];
  for (const [text, warnings] of table) {
    it(`finds ${warnings.join(', ') || 'nothing'} in ${JSON.stringify(text)}`, () => {
      expect(told(text)).to.deep.equal(warnings);
    });
  }

  it('suggests corrections, and reports parse errors', () => {
    const { warnings } = checkDockerfile('FROM scratch\nARG FILES\nARG FILE=x\nENV A=$FIEL', { envOf });
    expect(warnings.map(({ detail }) => detail)).to.deep.equal([
      "Usage of undefined variable '$FIEL' (did you mean $FILE?)",
    ]);
    expect(checkDockerfile('FROM a\nNONSENSE').error?.line).to.equal(2);
  });

  it('links each rule to its documentation', () => {
    expect(pageOfRule('JSONArgsRecommended')).to.match(/\/rule\/json-args-recommended\/$/);
  });

  it("lets the client's options override the file's", () => {
    const text = '# check=skip=all\nFROM a\nCMD x';
    expect(checkDockerfile(text, { options: 'error=true' }).isError).to.equal(true);
  });

  it('fails the build on warnings if error=true is set', () => {
    expect(checkDockerfile('# check=error=true\nFROM a\nCMD x').isError).to.equal(true);
    expect(checkDockerfile('# check=error=true\nFROM a').isError).to.equal(false);
  });
});
