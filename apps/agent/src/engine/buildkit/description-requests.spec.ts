import { expect } from 'chai';
import { answerOutline, answerTargets } from './description-requests.js';

const text = `# TAG of the base image
ARG TAG=1
ARG UNUSED=x
FROM alpine:$TAG AS base
ARG PROXY
# tests everything that there is
FROM base AS tests
RUN --mount=type=ssh --mount=type=cache,target=/c true
# app is what runs
FROM base AS app
# LEVEL of its log
ARG LEVEL=info
RUN --mount=type=secret,id=key,required true
`;
const build = { file: 'Dockerfile', text, target: '', buildArgs: { LEVEL: 'debug' } };

describe('Dockerfile subrequests', () => {
  it("outline the target's inputs, omitting stages that it does not need", () => {
    const answer = answerOutline(build);
    expect(answer['result.txt']).to.equal(`TARGET:        app
DESCRIPTION:   is what runs

BUILD ARG   VALUE   DESCRIPTION
TAG         1       of the base image
PROXY
LEVEL       debug   of its log

SECRET   REQUIRED
key      true
`);
    const tests = JSON.parse(answerOutline({ ...build, target: 'tests' })['result.json']!) as object;
    expect(tests).to.deep.include({
      name: 'tests',
      description: 'everything that there is',
      secrets: [],
      ssh: [{ name: 'default', location: { ranges: [{ start: { line: 8 }, end: { line: 8 } }] } }],
    });
  });

  it('list the targets', () => {
    expect(answerTargets(build)['result.txt']).to.equal(`TARGET          DESCRIPTION
base
tests           everything that there is
app (default)   is what runs
`);
  });
});
