/** The rules of `docker build --check`, and what each is about. */

export const checkRules = {
  StageNameCasing: 'Stage names should be lowercase',
  FromAsCasing: "The 'as' keyword should match the case of the 'from' keyword",
  NoEmptyContinuation: 'An instruction should not continue across an empty line',
  ConsistentInstructionCasing: 'All instructions of a Dockerfile should use the same case',
  DuplicateStageName: 'Stage names should be unique',
  ReservedStageName: 'Reserved words should not be used as stage names',
  JSONArgsRecommended: 'Write CMD and ENTRYPOINT as JSON lists, so that the program receives stop signals',
  MaintainerDeprecated: 'MAINTAINER is deprecated: use a LABEL to name the author',
  UndefinedArgInFrom: 'FROM must use declared ARGs',
  InvalidDefaultArgInFrom: 'FROM should name a valid image even without --build-arg',
  UndefinedVar: 'Variables should be defined before they are used',
  WorkdirRelativePath: 'A relative WORKDIR depends on the base image: set an absolute WORKDIR first',
  MultipleInstructionsDisallowed: 'Only the last CMD, ENTRYPOINT or HEALTHCHECK of a stage takes effect',
  LegacyKeyValueFormat: 'ENV and LABEL should have "=" between name and value',
  SecretsUsedInArgOrEnv: 'Secrets in ARG or ENV stay in the image: use RUN --mount=type=secret instead',
  FromPlatformFlagConstDisallowed: 'FROM --platform should not be a constant',
  RedundantTargetPlatform: '--platform=$TARGETPLATFORM is redundant in FROM',
  ExposeProtoCasing: 'Protocols in EXPOSE should be lowercase',
  ExposeInvalidFormat: 'EXPOSE takes only container ports, without an address or a host port',
} as const;
export type CheckRule = keyof typeof checkRules;

/** Returns the URL of Docker's documentation for a rule. */
export function pageOfRule(rule: CheckRule): string {
  const words = rule.replace('JSONArgs', 'JsonArgs').match(/[A-Z][a-z]*/g) ?? [];
  return `https://docs.docker.com/go/dockerfile/rule/${words.join('-').toLowerCase()}/`;
}
